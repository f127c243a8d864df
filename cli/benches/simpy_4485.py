"""The scenario kafka-4485 as a sketch in SimPy, which is the benchmark's peer of `replay`.

It has one leader, two followers and Poisson appends, but no producer's requests and no checks.
Prints the removals under the old and the released rule.
"""

import math
import random
from collections.abc import Generator

import simpy

Process = Generator[simpy.Event, None, None]

LAG, DURATION, RATE = 10.0, 120.0, 2000.0


def run(is_fixed: bool, seed: int) -> int:
    env, rng = simpy.Environment(), random.Random(seed)
    leo = hw = removals = 0
    isr, offset, caught_up, previous = {0, 1}, [0, 0], [0.0, 0.0], [(0, 0.0), (0, 0.0)]
    appended = env.event()

    def raise_hw() -> None:
        nonlocal hw
        waited_for = [f for f in (0, 1) if f in isr or is_fixed and env.now - caught_up[f] <= LAG]
        hw = max(hw, min([leo] + [offset[f] for f in waited_for]))

    def producer() -> Process:
        nonlocal leo, appended
        while True:
            yield env.timeout(rng.expovariate(RATE))
            leo += 1
            raise_hw()
            if appended.callbacks:
                appended.succeed()
                appended = env.event()

    def follower(f: int) -> Process:
        mine = 0
        while True:
            yield env.timeout(rng.lognormvariate(math.log(0.0025), 0.2))
            offset[f] = mine
            if mine >= leo:
                caught_up[f] = env.now
            elif is_fixed and mine >= previous[f][0]:
                caught_up[f] = max(caught_up[f], previous[f][1])
            previous[f] = (leo, env.now)
            if mine >= hw:
                isr.add(f)
            raise_hw()
            if mine >= leo:
                yield appended
            mine = leo
            yield env.timeout(rng.lognormvariate(math.log(0.0025), 0.2))

    def checker() -> Process:
        nonlocal removals
        while True:
            yield env.timeout(LAG / 2 if is_fixed else LAG)
            for f in [f for f in isr if env.now - caught_up[f] > LAG]:
                isr.remove(f)
                removals += 1

    for process in (producer(), follower(0), follower(1), checker()):
        env.process(process)
    env.run(DURATION)
    return removals


print("pre-4485:", run(False, 1), "post-4485:", run(True, 1))

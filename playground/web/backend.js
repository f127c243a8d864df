// The two ways to reach the simulator. Both have the same methods:
//   send(request)  resolves to the response (see src/lib.rs), or to { problem }; it cancels a clip
//   clip(request)  does the same for a clip; it cancels the previous one, and delays no other request
//   stop()         cancels the current run or clip
//   progress()     resolves to the percentage of the current run that is done
"use strict";
isrlab.backends = {
  /** Uses `isrlab play`, which served this page. */
  server() {
    const post = async (path, body) => (await fetch(path, { method: "POST", body })).json();
    const unreachable = (error) => ({
      problem: `No response: ${error.message}. Is isrlab play still running?`,
    });
    return {
      send: (request) => post("request", JSON.stringify(request)).catch(unreachable),
      clip: (request) => post("clip", JSON.stringify(request)).catch(unreachable),
      stop: () => post("stop"),
      progress: () => post("progress").catch(() => 0),
    };
  },

  /** Uses the WebAssembly module in two web workers: one for clips, and one for all other requests. */
  wasm() {
    class Simulator {
      percent = 0;
      #worker = null;
      /** One callback for each request in flight, oldest first. */
      #callbacks = [];

      send(request) {
        this.percent = 0;
        (this.#worker ??= this.#start()).postMessage(JSON.stringify(request));
        return new Promise((resolve) => this.#callbacks.push(resolve));
      }

      stop(problem = "The run was stopped.") {
        if (this.#callbacks.length === 0) return;
        this.#worker.terminate();
        this.#worker = null;
        this.#callbacks.splice(0).forEach((resolve) => resolve({ problem }));
      }

      #start() {
        const worker = new Worker("worker.js");
        worker.onmessage = ({ data }) => {
          if (typeof data === "number") this.percent = data;
          else this.#callbacks.shift()(JSON.parse(data));
        };
        worker.onerror = () => this.stop("The simulator does not run in this browser.");
        return worker;
      }
    }
    const [runs, clips] = [new Simulator(), new Simulator()];
    return {
      send(request) {
        clips.stop();
        return runs.send(request);
      },
      clip(request) {
        clips.stop();
        return clips.send(request);
      },
      stop: () => [runs, clips].forEach((simulator) => simulator.stop()),
      progress: async () => runs.percent,
    };
  },
};

// The two ways to reach the simulator. Both have the same methods:
//   ask(request)   resolves to the response (see src/lib.rs), or to { problem }; it waits for no run
//   send(request)  does the same for a run; it cancels a clip
//   clip(request)  does the same for a clip; it cancels the previous one, and delays no other request
//   stop()         cancels the current run or clip
//   progress()     resolves to the percentage of the current run that is done
"use strict";
isrlab.backends = {
  /** Uses `isrlab play`, which served this page. */
  server() {
    // The server keeps the runs of each tab apart.
    const tab = crypto.getRandomValues(new Uint32Array(2)).join("-");
    const unreachable = {
      problem:
        "isrlab play does not respond. Start it again. Running the scenario needs the newly printed address.",
      needs_address: true,
    };
    let pending = 0;
    let stopping = null;

    async function post(action, request) {
      // A late stop would hit this request.
      await stopping;
      pending++;
      try {
        const response = await fetch(`${action}/${tab}`, {
          method: "POST",
          body: JSON.stringify(request),
        });
        if (response.status === 413)
          return { problem: "This text is too long for the playground." };
        return await response.json();
      } catch {
        return unreachable;
      } finally {
        pending--;
      }
    }

    // Nobody would see or stop the run of a closed page.
    addEventListener("pagehide", () => pending > 0 && navigator.sendBeacon(`stop/${tab}`));
    return {
      ask: (request) => post("ask", request),
      send: (request) => post("request", request),
      clip: (request) => post("clip", request),
      stop: () => (stopping = post("stop")),
      progress: async () => Number(await post("progress")) || 0,
    };
  },

  /** Uses the WebAssembly module in a web worker for each kind of request. `opening` is the data of #start. */
  wasm(opening) {
    const files = JSON.parse(opening.files);

    class Simulator {
      percent = 0;
      #worker = null;
      /** One callback for each request in flight, oldest first. */
      #callbacks = [];

      send(request) {
        this.percent = 0;
        // Only the scenario that the site opens with has input files.
        const usesFiles = request.files_digest && request.files_digest === opening.filesDigest;
        const message = usesFiles ? { ...request, files } : request;
        (this.#worker ??= this.#start()).postMessage(JSON.stringify(message));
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
        worker.onerror = () =>
          this.stop("The simulator has failed, or this browser cannot run it.");
        return worker;
      }
    }
    const [questions, runs, clips] = [new Simulator(), new Simulator(), new Simulator()];
    return {
      ask: (request) => questions.send(request),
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

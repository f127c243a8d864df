// The two ways to reach the simulator. Both have the same methods:
//   send(request)  resolves to the response (see src/lib.rs), or to { problem }
//   stop()         cancels the current run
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
      stop: () => post("stop"),
      progress: () => post("progress").catch(() => 0),
    };
  },

  /** Uses the WebAssembly module in a web worker. */
  wasm() {
    let worker = null;
    let percent = 0;
    /** One callback for each request in flight, oldest first. */
    const callbacks = [];
    const failAll = (problem) => callbacks.splice(0).forEach((resolve) => resolve({ problem }));
    function startWorker() {
      worker = new Worker("worker.js");
      worker.onmessage = ({ data }) => {
        if (typeof data === "number") percent = data;
        else callbacks.shift()(JSON.parse(data));
      };
      worker.onerror = () => failAll("The simulator does not run in this browser.");
    }
    startWorker();
    return {
      send(request) {
        percent = 0;
        worker.postMessage(JSON.stringify(request));
        return new Promise((resolve) => callbacks.push(resolve));
      },
      stop() {
        worker.terminate();
        startWorker();
        failAll("The run was stopped.");
      },
      progress: async () => percent,
    };
  },
};

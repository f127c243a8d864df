// Runs the WebAssembly module off the main thread; src/wasm.rs is the other side.
// It posts numbers (progress in percent), and one JSON string in response to each request.
"use strict";
const imports = { page: { progress: (percent) => postMessage(percent) } };
const loaded = WebAssembly.instantiateStreaming(fetch("isrlab.wasm"), imports);
// The page hears only of uncaught errors. It would wait for ever after a failed download or a panic.
onunhandledrejection = ({ reason }) => reportError(reason);
onmessage = async ({ data }) => {
  const { alloc, respond, response_ptr, memory } = (await loaded).instance.exports;
  const request = new TextEncoder().encode(data);
  // Each call may grow the memory, which replaces `memory.buffer`.
  const address = alloc(request.length);
  new Uint8Array(memory.buffer).set(request, address);
  const length = respond();
  postMessage(new TextDecoder().decode(new Uint8Array(memory.buffer, response_ptr(), length)));
};

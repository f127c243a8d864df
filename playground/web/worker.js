// Runs the simulator beside the page.
"use strict";
// A number is the progress of a run, and a string is its answer.
const page = { progress: (percent) => postMessage(percent) };
const module = WebAssembly.instantiateStreaming(fetch("isrlab.wasm"), { page }).then(({ instance }) => instance.exports);
onmessage = async ({ data }) => {
  const { room, answer, place, memory } = await module, question = new TextEncoder().encode(data);
  const at = room(question.length);
  new Uint8Array(memory.buffer).set(question, at);
  const length = answer();
  postMessage(new TextDecoder().decode(new Uint8Array(memory.buffer, place(), length)));
};

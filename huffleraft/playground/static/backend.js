// Sends the page's requests to the engine.
//
// With `huffleraft playground`, the engine is in that process. On the site, the stories are
// recorded files, and the engine starts in a worker when the first other request is made.

const here = (path) => new URL(path, import.meta.url);
const listeners = [];
const files = new Map();

// The listener is called with a text while the reader has to wait, and with null afterwards.
export function onStatus(listener) {
  listeners.push(listener);
}

// Return the engine's response. Throw an Error with a message for the reader if there is none.
export async function call(request) {
  const config = await load("config.json");
  if (!config.recorded) return post(request);
  return (await recorded(request, config.recorded)) ?? inWorker(request);
}

// Return true if the engine is in the process of `huffleraft playground`.
export async function isLocal() {
  return !(await load("config.json")).recorded;
}

async function fetchJson(path, options, advice) {
  const response = await fetch(here(path), options).catch(() => null);
  if (!response) throw new Error(advice);
  if (!response.ok) throw new Error(`The request for ${path} failed with status ${response.status}.`);
  return response.json();
}

function post(request) {
  return fetchJson(
    "api",
    { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(request) },
    `The playground's server does not respond. Start it again with: huffleraft playground --port ${location.port || 80}`,
  );
}

// Fetch a file only once, unless that fails.
function load(path) {
  if (!files.has(path)) {
    const file = fetchJson(path, {}, `Could not download ${path}. Check your connection.`);
    files.set(path, file);
    file.catch(() => files.delete(path));
  }
  return files.get(path);
}

// Return the recorded response, or null. docs/site/bundle.py writes these files.
async function recorded({ op, story, edited, bug, from = 0, frame }, names) {
  if (op === "catalog") return load("recorded/catalog.json");
  const name = `${story}.${bug ?? "none"}`;
  if (edited || !names.includes(name)) return null;
  if (op === "run") {
    const run = await load(`recorded/${name}.run.json`);
    return { ...run, frames: run.frames.slice(from) };
  }
  if (op === "code") {
    const { functions, frames } = await load(`recorded/${name}.code.json`);
    return frames[frame] ? { functions: frames[frame].map((index) => functions[index]) } : null;
  }
  return null;
}

let worker = null;
const waiting = []; // The worker responds in the order of the requests.

function inWorker(request) {
  worker ??= startWorker();
  return new Promise((resolve, reject) => {
    waiting.push({ resolve, reject });
    worker.postMessage(JSON.stringify(request));
  });
}

function startWorker() {
  const started = new Worker(here("worker.js"), { type: "module" });
  setStatus("Loading Python (7 MB). This happens only once.");
  started.onerror = () => stopWorker("the worker did not start");
  started.onmessage = ({ data }) => {
    if ("failure" in data) return stopWorker(data.failure);
    setStatus(null);
    waiting.shift().resolve(JSON.parse(data.response));
  };
  return started;
}

// The next request starts a new worker.
function stopWorker(reason) {
  worker?.terminate();
  worker = null;
  setStatus(null);
  const error = new Error(`Python could not run in this browser: ${reason}`);
  for (const { reject } of waiting.splice(0)) reject(error);
}

function setStatus(text) {
  for (const listener of listeners) listener(text);
}

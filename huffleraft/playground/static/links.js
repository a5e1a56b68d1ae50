// Reads and writes the forms in which a run leaves the page. The fragment of a link is one of:
//
//   #story=ID&at=N&bug=ID            a story, with another bug or with `bug=none` if given
//   #v=VERSION&bug=ID&at=N&s=SCRIPT  any script, compressed with raw deflate, in base64url
//
// The second form may also name the story from which the script has branched. If a bug that is off
// would let the script go further, `needs=ID` names it.
//
// The text of a download or of the editor is the script, with the same settings in its first line:
//
//   # Playground: story=ID bug=ID

const SETTINGS = "# Playground:";
const MAX_SCRIPT_BYTES = 200_000;
const SLICE_BYTES = 256; // Deflate expands data 1,032 times at most, so a slice stays small.

function toBase64Url(bytes) {
  const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

// Decode as much as possible: a link that was cut off may end in the middle of a byte.
function fromBase64Url(text) {
  const valid = text.match(/^[\w-]*/)[0];
  const whole = valid.length % 4 === 1 ? valid.slice(0, -1) : valid;
  const binary = atob(whole.replaceAll("-", "+").replaceAll("_", "/"));
  return Uint8Array.from(binary, (character) => character.charCodeAt(0));
}

async function deflate(text) {
  const stream = new Blob([text]).stream().pipeThrough(new CompressionStream("deflate-raw"));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

// Return the text that can be recovered from `bytes`, and a problem if that is not all of it.
async function inflate(bytes) {
  const { readable, writable } = new DecompressionStream("deflate-raw");
  const [reader, writer] = [readable.getReader(), writable.getWriter()];
  const feed = async () => {
    for (let i = 0; i < bytes.length; i += SLICE_BYTES) await writer.write(bytes.slice(i, i + SLICE_BYTES));
    await writer.close();
  };
  feed().catch(() => {}); // The reader gets the same error.

  const decoder = new TextDecoder();
  let [text, size] = ["", 0];
  try {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      text += decoder.decode(chunk.value.subarray(0, MAX_SCRIPT_BYTES - size), { stream: true });
      size += chunk.value.length;
      if (size > MAX_SCRIPT_BYTES) {
        await reader.cancel();
        return { text, problem: `The script in this link is larger than ${MAX_SCRIPT_BYTES / 1000} kB.` };
      }
    }
  } catch {
    return { text, problem: "This link is damaged or incomplete. It may have been cut off when it was copied." };
  }
  return { text, problem: null };
}

async function readScript(encoded, problems) {
  const { text, problem } = await inflate(fromBase64Url(encoded));
  const lines = text.split("\n");
  if (problem) {
    lines.pop(); // The last line may be incomplete.
    problems.push(problem, ...(lines.length ? ["Only the first part of the run is shown."] : []));
  }
  return lines.length ? lines : null;
}

const quote = (text) => `"${text.slice(0, 40)}"`;
const isSettings = (line) => line.startsWith(SETTINGS);

// Return {story, bug, needs, problems} for the fields of a link or a script, which `form` names.
function readSettings(fields, catalog, form) {
  const problems = [];
  const find = (name, known, noun, outcome = "") => {
    const id = fields.get(name);
    const found = known.find((one) => one.id === id);
    if (id && !found && id !== "none") problems.push(`This ${form} names the ${noun} ${quote(id)}, which does not exist${outcome}.`);
    return found ?? null;
  };
  const story = find("story", catalog.stories, "story");
  const bug = find("bug", catalog.bugs, "bug", ", so no bug is switched on")?.id ?? null;
  const needs = find("needs", catalog.bugs, "bug")?.id ?? null;
  return { story, bug, needs, problems };
}

function writeSettings({ story, bug, needs }) {
  const fields = Object.entries({ story: story?.id, bug: bug ?? "none", needs });
  return new URLSearchParams(fields.filter(([, value]) => value));
}

// Return {story, script, bug, needs, at, problems} for a fragment. A part that the link lacks, or
// that is invalid, is null. `problems` are sentences for the reader.
export async function readFragment(fragment, catalog) {
  const fields = new URLSearchParams(fragment.replace(/^#/, ""));
  const { story, bug, needs, problems } = readSettings(fields, catalog, "link");

  const script = fields.has("s") ? await readScript(fields.get("s"), problems) : null;
  if (fields.size && !fields.has("s") && !fields.has("story")) {
    problems.push("This link contains neither a story nor a script. It may have been cut off.");
  }
  if (script && fields.has("v") && fields.get("v") !== String(catalog.version)) {
    problems.push(`This link was made with version ${quote(fields.get("v"))}, and this is version "${catalog.version}". The run may differ.`);
  }

  let at = null;
  if (fields.get("at") === "end") at = Infinity;
  else if (/^\d+$/.test(fields.get("at"))) at = Number(fields.get("at"));
  else if (fields.has("at")) problems.push(`The step ${quote(fields.get("at"))} in this link is not a number.`);

  const hasOwnBug = story && !script && !fields.has("bug");
  return { story, script, bug: hasOwnBug ? story.bug : bug, needs, at, problems };
}

// Return the fragment for a `Run.saved`.
export async function writeFragment(saved, version) {
  const { story, script, bug, at } = saved;
  const fields = new URLSearchParams([...(script ? [["v", version]] : []), ...writeSettings(saved)]);
  if (bug === (script ? null : story.bug)) fields.delete("bug");
  fields.set("at", at);
  if (script) fields.set("s", toBase64Url(await deflate(script.join("\n"))));
  return `#${fields}`;
}

// Return {story, script, bug, needs, problems} for a text. If its settings do not choose a bug, that
// is the bug that the script is about, or else `otherwise`.
export function readText(text, catalog, otherwise) {
  const script = text.trimEnd().split("\n");
  const fields = new URLSearchParams(script.find(isSettings)?.slice(SETTINGS.length).replace(/\s+/g, "&"));
  const settings = readSettings(fields, catalog, "script");
  const named = catalog.bugs.find(({ id }) => id === text.match(/^# Bug: (\S+)/m)?.[1]);
  return { ...settings, script, bug: fields.has("bug") ? settings.bug : (named?.id ?? otherwise) };
}

// Return the lines of the text for a `Run.saved`.
export function writeText(saved) {
  const script = saved.script ?? saved.story.script;
  const settings = String(writeSettings(saved)).replaceAll("&", " ");
  return [`${SETTINGS} ${settings}`, ...script.filter((line) => !isSettings(line))];
}

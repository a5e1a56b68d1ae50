// The run that the page shows: its script, its frames and the reader's position in them.
// This is the only module that changes that state. The panels read it and call these methods.

import { call } from "./backend.js";

export const LEFT_STORY =
  "You have left the story, so what happens now is up to you. Choose a move, or press Play to let the clock run.";
// The caption of the first move after a story. It is part of the script, so links keep it.
const LEFT_STORY_LINE = `# ${LEFT_STORY}`;

// Comments hold the captions, so a branch keeps the lines of its script as far as it follows them.
// Return those lines, and the frames up to `at`. If the last line may stand for further frames, it
// is replaced with the commands of those that are kept.
function cutAfter(lines, frames, at) {
  const { line } = frames[at];
  const kept = frames.slice(0, at + 1);
  if (frames[at + 1]?.line > line) return { lines: lines.slice(0, line), frames: kept };
  const first = kept.findIndex((frame) => frame.line === line);
  const isUnchanged = frames[first].command === lines[line - 1].trim(); // A changed line is not setup.
  const last = kept.slice(first).map((frame, i) => ({ ...frame, line: line + i, setup: frame.setup && isUnchanged }));
  return { lines: [...lines.slice(0, line - 1), ...commands(last)], frames: [...kept.slice(0, first), ...last] };
}

// Return the last step up to which two runs have the same commands and captions.
function lastInCommon(frames, others) {
  const differs = ({ command, caption }, i) => command !== others[i]?.command || caption !== others[i].caption;
  const first = frames.findIndex(differs);
  return (first < 0 ? frames.length : first) - 1;
}

// A script that has kept nothing of a story is the reader's own, whatever its settings say. Every
// branch has one of the story's captions or the note that it has left, or else a puzzle's setup.
function comesFrom(story, script) {
  const has = (line) => script.some((other) => other.trim() === line);
  const captions = [...story.script, ...story.solution].filter((line) => line.startsWith("#"));
  const setup = story.script.slice(0, story.script.indexOf(captions[0]));
  return [...captions, LEFT_STORY_LINE].some(has) || (story.kind === "puzzle" && setup.every(has));
}

// Downloads of release 0.10.0 and earlier lack the commands that only the bug makes possible.
const isCutOff = (line) => line.startsWith("# The script ends before `");
const CUT_OFF = "This script was saved without its last steps, which only the bug makes possible.";

const commands = (frames) => frames.map((frame) => frame.command);
const isBroken = (frame) => frame.damage.length > 0 || frame.invariants.some(({ holds }) => !holds);

export class Run {
  story = null; // the story that was opened, even if the reader has left it since
  edited = null; // the lines of the script, unless they come from that story
  isStory = false; // whether the script has exactly the commands and captions of that story
  comment = null; // the opening comment of a script without a story
  bug = null;
  stopsEarly = false; // whether the script has a line that cannot run
  needs = null; // the bug that is off, if the script stops early for that reason
  frames = [];
  at = 0;
  left = null; // the saved run that the reader has branched from, unless its story can restore it
  notice = null; // {text, retry} if something went wrong

  #pending = null; // the one request whose response may still change the run
  #listeners = [];

  get frame() {
    return this.frames[this.at];
  }

  // The last of the frames that only set the cluster up.
  get start() {
    return Math.max(0, this.frames.findLastIndex((frame) => frame.setup));
  }

  get atEnd() {
    return this.at >= this.frames.length - 1;
  }

  get busy() {
    return this.#pending !== null;
  }

  // All that `open` needs to show this step again. Links, downloads and the editor are made from it.
  get saved() {
    const { story, edited, bug, needs, at } = this;
    return { story, script: edited, bug, needs, at };
  }

  // The fields with which a request to the engine names this run.
  get source() {
    const { story, edited, bug } = this;
    return sourceOf(story, edited, bug);
  }

  // The step in which the bug caused the damage so far, or null. That is the last step in which it
  // acted before something broke. If it had already acted during the setup, it is the next such step.
  get culprit() {
    const { frames, start, at } = this;
    if (!this.frame?.damage.length) return null;
    const acted = [...frames.keys()].filter((i) => i >= start && i <= at && frames[i].bug_acted);
    const broken = frames.findIndex(isBroken);
    return acted.findLast((i) => i <= broken) ?? acted[0] ?? null;
  }

  // The latest caption, or null. A puzzle's own caption, just after its setup, does not count.
  get caption() {
    const { story, frames, start, at } = this;
    const first = story?.kind === "puzzle" ? start + 2 : 0;
    return frames.slice(first, at + 1).findLast(({ caption }) => caption)?.caption ?? null;
  }

  // The listener is called with the kind of change: "open" for another run, "visit" if that run
  // came from the address bar, "branch" if later steps were replaced, "move" for another position,
  // and "status" for `busy` and `notice`.
  onChange(listener) {
    this.#listeners.push(listener);
  }

  notify(text, retry = null) {
    this.notice = text ? { text, retry } : null;
    this.#emit("status");
  }

  // Show `script`, or else `story`. Return true if it is shown, and false if it failed or if the
  // reader has asked for something else in the meantime. `at` is a step, or a function that finds one
  // in the new frames.
  async open(options) {
    const { script = null, bug = null, at = null, problems = [] } = options;
    const story = options.story && (!script || comesFrom(options.story, script)) ? options.story : null;
    const request = { op: "run", ...sourceOf(story, script, bug), from: 0 };
    const retry = () => this.open(options);
    const response = await this.#request(request, retry);
    if (!response) return false;
    const { frames = [], error } = response;
    // If the correct core stops, find out whether the script gets further with its bug.
    const suspects = error?.line && frames.length > 0 && !bug ? [options.needs, story?.bug] : [];
    let needs = null;
    for (const suspect of new Set(suspects.filter(Boolean))) {
      const withBug = await this.#request({ ...request, bug: suspect, from: frames.length }, retry);
      if (!withBug) return false;
      if ((withBug.error?.line ?? Infinity) > error.line) needs ??= suspect;
    }
    const reason = error && (needs ? refusal(error, request.script) : explain(error, frames.length > 0));
    const text = [...problems, script?.some(isCutOff) && CUT_OFF, reason].filter(Boolean).join(" ");
    if (!frames.length) {
      this.notify(text || "The script is empty.");
      return false;
    }
    Object.assign(this, { story, edited: script, isStory: response.is_story, bug, needs, frames, left: null });
    this.comment = response.comment;
    this.stopsEarly = Boolean(error);
    const wanted = typeof at === "function" ? at(frames) : at;
    // In a puzzle, the reader takes over where its script ends.
    this.at = this.#clamp(wanted ?? (story?.kind === "puzzle" ? Infinity : this.start));
    this.notice = text ? { text } : null;
    this.#emit(options.visit ? "visit" : "open");
    return true;
  }

  // Run the same script again with another bug, or with none.
  setBug(bug) {
    const at = this.atEnd ? Infinity : this.at;
    return this.open({ ...this.saved, bug, at, needs: this.bug ?? this.needs });
  }

  // Forget a move whose response has not arrived yet.
  cancelMove() {
    if (!this.#pending?.extends) return;
    this.#pending = null;
    this.#emit("status");
  }

  // The same, but only for a step that the clock chooses. The reader's moves come first.
  cancelClockStep() {
    if (this.#pending?.op === "auto") this.cancelMove();
  }

  goTo(index) {
    this.cancelMove(); // It belongs to the step that the reader is leaving.
    this.at = this.#clamp(index);
    this.#emit("move");
  }

  // Go one step forward. At the end of the run, the clock chooses the step.
  async forward() {
    if (this.atEnd) return this.#extend({ op: "auto", count: 1 }, []);
    this.goTo(this.at + 1);
    return true;
  }

  // Run one or more commands at the current step, in place of the steps that follow it.
  async act(...lines) {
    this.cancelClockStep();
    if (!lines.every((line, i) => line === this.frames[this.at + 1 + i]?.command)) {
      return this.#extend({ op: "run", from: this.at + 1 }, lines);
    }
    this.goTo(this.at + lines.length);
    return true;
  }

  // Return to the step at which the reader branched.
  goBackToBranch() {
    const { story, bug, frames, left } = this;
    return this.open(left ?? { story, bug, at: (told) => lastInCommon(told, frames) });
  }

  async #extend(request, lines) {
    if (this.busy || !this.frame) return false;
    const { story, bug, at } = this;
    const kept = cutAfter(this.source.script, this.frames, at);
    const isTold = this.caption || this.comment || (story && story.kind !== "puzzle");
    const follows = isTold && !kept.lines.includes(LEFT_STORY_LINE);
    const script = [...kept.lines, ...(follows ? [LEFT_STORY_LINE] : []), ...lines];
    const retry = () => {
      this.goTo(at); // The move belongs to this step, which the reader may have left since.
      return this.#extend(request, lines);
    };
    const response = await this.#request({ ...request, ...sourceOf(story, script, bug) }, retry, true);
    if (!response) return false;
    if (!response.frames?.length) {
      this.notify(response.error?.message ?? "Nothing more happens by itself. Choose a move.");
      return false;
    }
    const branches = !this.atEnd || this.isStory || this.stopsEarly;
    if (branches && (!story || (this.stopsEarly && !this.isStory))) this.left = this.saved;
    // The new moves are kept as their commands, which leaves out whatever part of them failed.
    const before = script.slice(0, script.length - lines.length);
    const added = response.frames.map((frame, i) => ({ ...frame, line: before.length + 1 + i }));
    this.frames = [...kept.frames, ...added];
    this.edited = [...before, ...commands(added)];
    this.isStory = this.stopsEarly = false;
    this.needs = null;
    this.at = this.frames.length - 1;
    this.notice = response.error ? { text: response.error.message } : null;
    this.#emit(branches ? "branch" : "move");
    return true;
  }

  // Return the response, or null if the request failed or a newer one has replaced it.
  async #request(request, retry, extendsRun = false) {
    const pending = (this.#pending = { op: request.op, extends: extendsRun });
    this.#emit("status");
    const [outcome] = await Promise.allSettled([call(request)]);
    if (this.#pending !== pending) return null;
    this.#pending = null;
    if (outcome.status === "fulfilled") return outcome.value;
    this.notify(outcome.reason.message, retry);
    return null;
  }

  #clamp(index) {
    return Math.max(this.start, Math.min(index, this.frames.length - 1));
  }

  #emit(change) {
    for (const listener of this.#listeners) listener(change);
  }
}

function sourceOf(story, edited, bug) {
  return { script: edited ?? story.script, story: story?.id, edited: edited !== null, bug };
}

function refusal({ line, message }, script) {
  const move = script[line - 1].replace(/^#> /, "").trim();
  return `The correct core does not allow the next move, “${move}”, so the run ends here: ${message}. Only the bug makes that move possible.`;
}

function explain({ line, message }, partly) {
  const where = line === null ? "" : ` at line ${line}`;
  const text = message.slice(0, 400).replace(/\.?$/, ".");
  return `The script ${partly ? "stops early" : "cannot run"}${where}: ${text}`;
}

"""Drives one tab of the playground for `test_browser.py`."""

import json
from contextlib import contextmanager

TIMEOUT_MS = 180_000

# A change of `location.hash` would be ignored if the address is the same as before.
VISIT = """(fragment) => {
  window.before = playground.frames;
  history.replaceState(null, "", fragment);
  dispatchEvent(new HashChangeEvent("hashchange"));
}"""
# A notice ends the wait too, so that a failure does not take the whole timeout.
SETTLED = """() => window.playground?.ready
  && (playground.frames !== window.before || document.getElementById("notice").textContent)"""
PANELS = """(at) => {
  const all = (selector, root = document) => [...root.querySelectorAll(selector)];
  const timeline = document.getElementById("timeline");
  timeline.value = at;
  timeline.dispatchEvent(new Event("input"));
  const [rows, facts] = [all("#logs .row"), all("#servers > div")];
  return {
    messages: all("#cluster .message").length,
    cuts: all("#cluster .cut-mark").length,
    broken: all("#invariants .broken b").map((name) => name.textContent),
    command: all("#script [aria-current]").map((line) => line.textContent).join(),
    moves: all("#moves button:not(.quiet)").map((button) => button.dataset.key),
    servers: all("#cluster .server").map((server, i) => ({
      term: server.querySelector(".term").textContent,
      crown: all(".crown", server).length > 0,
      log: all(".entry:not(.snapshot)", rows[i]).map((entry) =>
        [entry.firstChild.textContent, entry.matches(".durable"), entry.matches(".committed")]),
      timers: all(".gauge i", facts[i]).map((bar) => parseFloat(bar.style.width)),
    })),
  };
}"""
WORDS = """(steps) => steps.map((at) => {
  const timeline = document.getElementById("timeline");
  timeline.value = at;
  timeline.dispatchEvent(new Event("input"));
  return ["position", "caption", "sentence", "damage"].map((id) =>
    document.getElementById(id).textContent);
})"""
PAGE = """() => [
  ...["kind", "title", "story-actions", "caption", "damage", "position", "notice"].map((id) =>
    document.getElementById(id).textContent),
  document.getElementById("bug").value,
  document.getElementById("bug-on").checked,
  playground.frames.map((frame) => frame.caption),
]"""
SHARE = """async () => {
  await document.getElementById("share").onclick();
  document.getElementById("sharing").close();
  return new URL(document.getElementById("link").value).hash;
}"""
# No timer can expire while this waits, because it only yields to other promises.
ADDRESS_AFTER_A_STEP = """async () => {
  document.getElementById("forward").click();
  for (let i = 0; i < 20; i++) await null;
  return location.hash;
}"""
# Sending all frames to Python is slow, so equal runs are recognized by a hash.
DIGEST = """async (frames) => {
  const bytes = new TextEncoder().encode(JSON.stringify(frames));
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).join();
}"""
# These four use the page's modules without its panels, because drawing takes most of the time.
COMPUTE = """async ([story, script]) => {
  const run = new (await import("./run.js")).Run();
  await run.open({ story, script, bug: story.bug });
  if (run.notice) throw new Error(run.notice.text);
  return run.frames;
}"""
SHARE_A_BRANCH = """async (id) => {
  const [{ Run }, { call }, links] = await Promise.all(
    ["run", "backend", "links"].map((name) => import(`./${name}.js`)));
  const catalog = (window.catalog ??= await call({ op: "catalog" }));
  const story = catalog.stories.find((one) => one.id === id);
  const [shared, opened] = [new Run(), new Run()];
  await shared.open({ story, bug: story.bug });
  shared.goTo(shared.at + 3);
  const told = shared.frames.slice(0, shared.at + 1).map(({ caption }) => caption);
  await shared.act("wait 7");
  const link = await links.writeFragment(shared.saved, catalog.version);
  await opened.open(await links.readFragment(link, catalog));
  const shown = ({ at, start, bug, notice, caption, frames }) =>
    ({ at, start, bug, notice, caption, captions: frames.map((frame) => frame.caption) });
  const same = JSON.stringify(shared.frames) === JSON.stringify(opened.frames);
  return { told, same, shared: shown(shared), opened: shown(opened) };
}"""
ROUND_TRIPS = """async ([id, another]) => {
  const [{ Run }, { call }, links] = await Promise.all(
    ["run", "backend", "links"].map((name) => import(`./${name}.js`)));
  const catalog = (window.catalog ??= await call({ op: "catalog" }));
  const story = catalog.stories.find((one) => one.id === id);
  const read = (text) => ({ ...links.readText(text, catalog, "Q03"), at: Infinity });
  const ways = {
    link: async (saved) =>
      links.readFragment(await links.writeFragment(saved, catalog.version), catalog),
    download: async (saved) =>
      read((await call({ op: "export", script: links.writeText(saved) })).text),
    editor: async (saved) => read(links.writeText(saved).join("\\n")),
  };
  // A download has more lines, so only the line numbers may differ.
  const shown = ({ story, isStory, bug, needs, at, start, caption, notice, frames }) => ({
    story: story?.id, isStory, bug, needs, at, start, caption,
    notice: notice?.text.replace(/line [0-9]+/, "line"),
    captions: frames.map((frame) => frame.caption),
    commands: frames.map((frame) => frame.command),
    last: { ...frames.at(-1), line: null },
  });
  const [run, found] = [new Run(), {}];
  const record = async (state) => {
    found[state] = { original: shown(run) };
    for (const [way, through] of Object.entries(ways)) {
      const opened = new Run();
      await opened.open(await through(run.saved));
      found[state][way] = opened.frame && shown(opened);
    }
  };
  const script = story.solution.length ? [...story.script, ...story.solution] : null;
  await run.open({ story, script, bug: story.bug, at: Infinity });
  await record("own");
  await run.setBug(another);
  await run.act("campaign n2", "deliver n2 -> n3 vote?");
  run.notify(null); // Some stories do not allow these moves, and a refusal is not part of the run.
  await record("on");
  await run.setBug(null);
  await record("off");
  return JSON.stringify(found);
}"""
CULPRIT = """async (story) => {
  const [{ Run }, { call }] = await Promise.all([import("./run.js"), import("./backend.js")]);
  const run = new Run();
  await run.open({ story, bug: story.bug, at: Infinity });
  return (await call({ op: "code", ...run.source, frame: run.culprit })).functions[0];
}"""
HIDDEN = """async () => {
  for (let i = 0; i < 2; i++) await new Promise(requestAnimationFrame);
  const rows = [...document.querySelectorAll("#logs .row")];
  const right = document.querySelector("#logs .rows").getBoundingClientRect().right;
  const label = (one) => Number(getComputedStyle(one, "::after").content.match(/[0-9]+/) ?? 0);
  const measure = (row) => {
    const left = row.firstChild.getBoundingClientRect().right;
    const boxes = [...row.querySelectorAll(".entry")].map((one) => one.getBoundingClientRect());
    const middles = boxes.map((box) => (box.left + box.right) / 2);
    return [middles.filter((x) => x < left).length, middles.filter((x) => x > right).length];
  };
  return [rows.map((row) => [label(row.firstChild), label(row)]), rows.map(measure)];
}"""


class Reader:
    """One tab with the playground. It collects the tab's errors and requests."""

    def __init__(self, context, url, fragment):
        self.url, self.errors, self.requests = url, [], []
        self.page = page = context.new_page()
        context.on("request", lambda request: self.requests.append(request.url))
        page.on("pageerror", lambda error: self.errors.append(str(error)))
        page.on("console", lambda line: line.type == "error" and self.errors.append(line.text))
        page.goto(url + fragment)
        self.wait(SETTLED)

    def wait(self, condition, argument=None):
        self.page.wait_for_function(condition, arg=argument, polling=20)

    def visit(self, fragment):
        self.page.evaluate(VISIT, fragment)
        self.wait(SETTLED)

    def button(self, name):
        return self.page.get_by_role("button", name=name, exact=True)

    def click(self, name):
        self.button(name).click()

    def change_run(self, button):
        """Click *button*, and wait until the page has other frames."""
        self.page.evaluate("() => { window.before = playground.frames; }")
        self.click(button)
        self.wait(SETTLED)

    def act(self, command):
        """Make a move, and return the notice if it failed."""
        self.page.evaluate("(line) => { playground.act(line); }", command)
        self.wait("() => playground.ready")
        return self.text("#notice")

    def text(self, selector):
        return self.page.text_content(selector)

    def panels(self, at):
        """Move the timeline to the frame *at*, and return what the panels show."""
        return self.page.evaluate(PANELS, at)

    def words(self, *steps):
        """Go to each of *steps*, and return its position, caption, sentence and banner."""
        return self.page.evaluate(WORDS, steps)

    def share(self):
        """Return the fragment of the link that **Share** gives."""
        return self.page.evaluate(SHARE)

    def open_editor(self):
        """Open the editor, and return its text."""
        self.click("Edit or paste")
        return self.page.input_value("#script-text")

    def run(self, text):
        """Run *text* in the editor, which is open."""
        self.page.fill("#script-text", text)
        self.change_run("Run the script")

    def paste(self, text):
        self.click("Edit or paste")
        self.run(text)

    def edit(self, more=()):
        """Run the script in the editor, with the lines in *more* added at its end."""
        self.run(self.open_editor() + "\n".join(more))

    @contextmanager
    def offline(self):
        """Make the page's requests fail inside the block, as if its server had stopped."""
        self.page.evaluate("() => { window.online = fetch; fetch = () => Promise.reject(); }")
        try:
            yield
        finally:
            self.page.evaluate("() => { fetch = online; }")

    def reload(self):
        self.words(self.at)  # Only a move makes the page write its address, after a delay.
        self.wait("(link) => location.hash === link", self.share())
        self.page.reload()
        self.wait("() => window.playground?.ready")

    def download(self):
        with self.page.expect_download() as download:
            self.click("Download")
        return download.value.path().read_text("utf-8")

    def hidden_entries(self):
        """Return how many entries each log hides on either side: by its labels, and measured."""
        return self.page.evaluate(HIDDEN)

    def code(self):
        self.wait("() => document.getElementById('code').ariaBusy === 'false'")
        return self.text("#code")

    @property
    def at(self):
        return self.page.evaluate("() => playground.at")

    @property
    def frames(self):
        return json.loads(self.page.evaluate("() => JSON.stringify(playground.frames)"))

    @property
    def commands(self):
        return self.page.evaluate("() => playground.frames.map((frame) => frame.command)")

    def digest(self, frames="() => playground.frames", argument=None):
        """Return a hash of the frames that the function *frames* returns."""
        return self.page.evaluate(f"async (x) => ({DIGEST})(await ({frames})(x))", argument)

    @property
    def loaded_python(self):
        return any("/pyodide/" in url or url.endswith("huffleraft.zip") for url in self.requests)

    def check(self):
        """Check that nothing has gone wrong since the last check."""
        errors, self.errors = self.errors, []
        assert errors == []
        assert [url for url in self.requests if not url.startswith(self.url)] == []


@contextmanager
def new_reader(browser, url, fragment=""):
    with browser.new_context(reduced_motion="reduce") as context:
        context.set_default_timeout(TIMEOUT_MS)
        reader = Reader(context, url, fragment)
        yield reader
        reader.check()

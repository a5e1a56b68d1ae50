// Runs Pyodide like a `python` command: node pyodide.cjs PACKAGE_DIRECTORY (-c CODE | -m MODULE).
// Python sees the current directory, and can import from it.
const [directory, option, argument] = process.argv.slice(2);

async function main() {
  const pyodide = await require(directory).loadPyodide();
  pyodide.mountNodeFS("/project", process.cwd());
  pyodide.runPython("import sys; sys.path.insert(0, '/project'); sys.dont_write_bytecode = True");
  const runModule = `import runpy; runpy.run_module("${argument}", run_name="__main__")`;
  pyodide.runPython(option === "-m" ? runModule : argument);
}

main().catch((error) => {
  console.error(error.message);
  process.exit(1);
});

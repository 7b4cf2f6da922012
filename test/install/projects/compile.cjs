// Does the work of "pretest": "tsc" for the given projects. One process parses their shared libraries once, and checks
// only the projects' files and the package's declarations, not those of TypeScript, Node and Effect.
const { resolve } = require("node:path")
const ts = require("typescript")

const parsed = new Map()
const isChecked = ({ fileName }) => !/\/node_modules\/(?!chronik-effect\/)/.test(fileName)

for (const project of process.argv.slice(2)) {
  const path = resolve(project, "tsconfig.json")
  const config = ts.readJsonConfigFile(path, ts.sys.readFile)
  const { options, fileNames, errors } = ts.parseJsonSourceFileConfigFileContent(
    config,
    ts.sys,
    resolve(project),
    {},
    path
  )
  const host = ts.createCompilerHost(options)
  const { getSourceFile } = host
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseForTypeErrors
  host.getSourceFile = (name, settings) => {
    const key = `${name} ${settings.languageVersion} ${settings.impliedNodeFormat}`
    if (!parsed.has(key)) parsed.set(key, getSourceFile(name, settings))
    return parsed.get(key)
  }
  const program = ts.createProgram(fileNames, options, host)
  const files = program.getSourceFiles().filter(isChecked)
  const problems = ts.sortAndDeduplicateDiagnostics([
    ...config.parseDiagnostics,
    ...errors,
    ...files.flatMap((file) => ts.getPreEmitDiagnostics(program, file)),
    // Without a file, `emit` would check all libraries first.
    ...fileNames.flatMap((name) => program.emit(program.getSourceFile(name)).diagnostics)
  ])
  if (problems.length === 0) continue
  console.error(`${project}:\n${ts.formatDiagnostics(problems, host)}`)
  process.exitCode = 1
}

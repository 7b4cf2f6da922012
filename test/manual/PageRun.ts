/** Runs the steps of one page. It reports each failure with the real output, and continues. */
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs"
import { homedir } from "node:os"
import { dirname, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { type Command, type Step, stepsOf } from "./Page.ts"
import { portsFor, replacePorts } from "./PagePorts.ts"
import { LIMIT_MS, makeProject } from "./Project.ts"
import { asReleased } from "./ReleasedPages.ts"
import { difference } from "./Shape.ts"
import { type Job, Shell } from "./Shell.ts"

export type Counts = Record<"run" | "compared" | "notRun" | "failures", number>

export interface Options {
  /** The folder of the built package. */
  readonly source: string
  /** Also prints the outputs of the steps that pass. */
  readonly verbose: boolean
  /** Compares only the outputs that the page waits for, because messages may change between releases. */
  readonly released: boolean
  readonly signal: AbortSignal
}

interface Background {
  readonly command: Command
  readonly job: Job
}

interface Run extends Options {
  readonly shell: Shell
  readonly counts: Counts
  readonly background: Array<Background>
  /** The TypeScript files that have not been type-checked yet. */
  readonly unchecked: Set<string>
  /** Puts the page's own ports back. */
  readonly restore: (output: string) => string
  readonly report: (line: number, problem: string | undefined, output?: string) => void
}

/** A broker would warn about a data directory in the temporary folder. */
const FOLDERS = join(homedir(), ".cache")
const STARTS_BROKER = /chronik-effect (serve|cluster dev)\b/
const READY = /^chronik-effect \S+ ready in |^Ready in |message"?[:=]"?ready\b/m
const TSC =
  "tsc --ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --target esnext --types node --allowImportingTsExtensions"

async function until(condition: () => boolean): Promise<void> {
  const endMs = performance.now() + LIMIT_MS
  while (!condition() && performance.now() < endMs) await pause(20)
}

async function finish(job: Job): Promise<string | undefined> {
  await until(() => job.status() !== null)
  if (job.status() !== null) return undefined
  await job.stop()
  return `The block did not end within ${LIMIT_MS / 1_000} s.`
}

async function checkTypes({ shell, unchecked, report }: Run): Promise<void> {
  if (unchecked.size === 0) return
  const job = shell.start(`${TSC} "${[...unchecked].join('" "')}"`, true)
  unchecked.clear()
  await finish(job)
  if (job.status() !== 0) report(1, "The page's TypeScript does not compile.", job.output())
}

async function save(run: Run, name: string, text: string): Promise<void> {
  const file = join(run.shell.cwd, name)
  if (run.unchecked.has(file)) await checkTypes(run)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text)
  if (/\.[cm]?ts$/.test(name)) run.unchecked.add(file)
}

async function scriptOf(run: Run, { language, line, text }: Command): Promise<string> {
  if (language === "sh") return text
  const isTest = /from "([^"]*\/)?vitest"/.test(text)
  const name = `line-${line}${isTest ? ".test" : ""}.${language}`
  await save(run, name, text)
  return `${isTest ? "vitest run" : "node"} ${name}`
}

async function runBackground(run: Run, command: Command, script: string): Promise<void> {
  const { line, output } = command
  const job = run.shell.start(script, true)
  run.background.push({ command, job })
  const problem = (): string | undefined => {
    if (output !== undefined) return difference({ ...output, text: `${output.text}\n...` }, run.restore(job.output()))
    return STARTS_BROKER.test(script) && !READY.test(job.output()) ? "The broker did not become ready." : undefined
  }
  await until(() => job.status() !== null || problem() === undefined)
  run.report(line, problem(), job.output())
}

/** A job may still run, succeed, or end through a signal that a page sends. Bash adds 128 to the number of a signal. */
const EXPECTED_ENDS: ReadonlySet<unknown> = new Set([null, 0, 130, 137, 143, "SIGINT", "SIGKILL", "SIGTERM"])

function checkEnd({ report }: Run, { command, job }: Background): void {
  const status = job.status()
  const hasFailed = !EXPECTED_ENDS.has(status) && !command.markers.has("fails")
  if (hasFailed) report(command.line, `The background block exited with ${status}.`, job.output())
}

async function stopNewest(run: Run, line: number): Promise<void> {
  const newest = run.background.pop()
  if (newest === undefined) return run.report(line, "There is no background block to stop.")
  await newest.job.stop()
  checkEnd(run, newest)
}

async function runForeground(run: Run, { line, markers, output }: Command, script: string): Promise<void> {
  const endMs = performance.now() + (markers.has("eventually") ? LIMIT_MS : 0)
  for (;;) {
    const job = run.shell.start(script, false)
    let problem = await finish(job)
    if ((job.status() !== 0) !== markers.has("fails")) problem ??= `The block exited with ${job.status()}.`
    if (output !== undefined) problem ??= difference(output, run.restore(job.output()))
    if (problem === undefined || performance.now() >= endMs) return run.report(line, problem, job.output())
    await pause(250)
  }
}

async function runStep(run: Run, step: Step): Promise<void> {
  switch (step.kind) {
    case "mistake":
      return run.report(step.line, step.message)
    case "not run":
      run.counts.notRun++
      return
    case "stop":
      return stopNewest(run, step.line)
    case "file":
      run.counts.run++
      return save(run, step.name, step.text)
    case "command":
      if (step.language === "sh" && /\bnpm (install|i|ci)\b/.test(step.text)) {
        return run.report(step.line, 'The project already has its packages. Mark this block "not run: REASON".')
      }
      if (!step.markers.has("setup")) run.counts.run++
      if (step.output !== undefined) run.counts.compared++
      return (step.markers.has("background") ? runBackground : runForeground)(run, step, await scriptOf(run, step))
  }
}

export async function runPage(page: string, options: Options): Promise<Counts> {
  const text = readFileSync(page, "utf8")
  const ports = await portsFor(text)
  const shownPorts = new Map(Array.from(ports, ([shown, real]) => [real, shown]))
  mkdirSync(FOLDERS, { recursive: true })
  const folder = realpathSync(mkdtempSync(join(FOLDERS, "manual-")))
  const project = join(folder, "shop")
  const shell = new Shell(folder, project, makeProject(project, options.source, ports))
  const counts: Counts = { run: 0, compared: 0, notRun: 0, failures: 0 }
  const restore: Run["restore"] = (output) => replacePorts(output.replaceAll(folder, "/srv"), shownPorts)
  const report: Run["report"] = (line, problem, output = "") => {
    if (problem !== undefined) counts.failures++
    else if (!options.verbose || output === "") return
    console.log(`--- ${page}:${line}: ${problem === undefined ? "passed" : `FAILED. ${problem}`}\n${restore(output)}`)
  }
  const run: Run = { ...options, shell, counts, background: [], unchecked: new Set(), restore, report }
  const close = (): Promise<void> => shell.close()
  options.signal.addEventListener("abort", close)
  try {
    for (const step of stepsOf(text)) {
      options.signal.throwIfAborted()
      const own = "text" in step ? { ...step, text: replacePorts(step.text, ports) } : step
      await runStep(run, options.released ? asReleased(own) : own)
    }
    for (const background of run.background) checkEnd(run, background)
    await checkTypes(run)
    return counts
  } finally {
    options.signal.removeEventListener("abort", close)
    await close()
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  }
}

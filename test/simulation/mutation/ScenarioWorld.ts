/**
 * Runs the text scenarios as a simulation, in which seed N is the Nth file. A trace that differs from the file is a
 * violation. So a mutation that reintroduces a fixed bug is checked by that bug's scenario, in milliseconds and
 * independently of the seeds.
 */
import { readdirSync, readFileSync } from "node:fs"
import { Scenario as ControllerScenario } from "../../../packages/core/test/controller/Scenario.ts"
import { Scenario as RaftScenario } from "../../../packages/core/test/raft/Scenario.ts"
import { Scenario as ReplicationScenario } from "../../../packages/core/test/replication/Scenario.ts"
import { rewrite, type TextScenario } from "../../datadriven/rewrite.ts"
import type { RunSimulation } from "../kernel/RunResult.ts"

const FOLDERS: Readonly<Record<string, () => TextScenario>> = {
  controller: () => new ControllerScenario(),
  raft: () => new RaftScenario(),
  replication: () => new ReplicationScenario()
}

const fileOf = (name: string): URL => {
  const [folder, file] = name.split("/")
  return new URL(`../../../packages/core/test/${folder}/testdata/${file}.txt`, import.meta.url)
}

/** "raft/figure-8" and so on, in the order of their seeds. */
export const SCENARIOS: ReadonlyArray<string> = Object.keys(FOLDERS).flatMap((folder) =>
  readdirSync(new URL(`../../../packages/core/test/${folder}/testdata/`, import.meta.url))
    .filter((file) => file.endsWith(".txt"))
    .sort()
    .map((file) => `${folder}/${file.slice(0, -".txt".length)}`)
)

export const runSimulation: RunSimulation = (seed) => {
  const name = SCENARIOS[seed - 1]
  if (name === undefined) throw new Error(`there is no scenario ${seed}`)
  const source = readFileSync(fileOf(name), "utf8")
  const differs = traceDiffers(source, FOLDERS[name.split("/")[0]!]!())
  const violation = differs === undefined ? undefined : { rule: `scenario ${name}`, message: differs, atMs: 0 }
  return { seed, ok: violation === undefined, violation, events: 1, virtualMs: 0, coverage: {}, hash: 0 }
}

const traceDiffers = (source: string, scenario: TextScenario): string | undefined => {
  let now: ReadonlyArray<string>
  try {
    now = rewrite(source, scenario).split("\n")
  } catch (error) {
    return String(error)
  }
  const lines = source.split("\n")
  const at = lines.findIndex((line, i) => line !== now[i])
  return at < 0 && lines.length === now.length ? undefined : `line ${at + 1} is "${now[at]}", not "${lines[at]}"`
}

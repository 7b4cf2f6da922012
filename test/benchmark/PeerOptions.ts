/**
 * The command line of `npm run bench -- peers`. The options are described in `peers.ts`.
 */
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { parseArgs } from "node:util"
import { PATHS } from "./Host.ts"
import { WARM_UP_SECONDS_MIN } from "./WarmUp.ts"

export interface Options {
  readonly nodes: ReadonlyArray<number>
  readonly rounds: number
  readonly seconds: number
  readonly warmUp: number
  readonly megabytes: number
  readonly only: ReadonlySet<string>
  readonly without: ReadonlySet<string>
  readonly match: string
  readonly all: boolean
  readonly together: boolean
  readonly cores: number | undefined
  readonly dir: string
  readonly out: string
  /** The bundle of another checkout. */
  readonly before: string | undefined
}

const KINDS = ["start", "create", "produce", "fetch", "e2e", "bench", "clients", "tools", "failover"]

export function listOf(flag: string, text: string | undefined, allowed: ReadonlyArray<string>): ReadonlyArray<string> {
  const list = text?.split(",") ?? []
  if (list.every((one) => allowed.includes(one))) return list
  throw new Error(`--${flag} must list values from ${allowed.join(", ")}, but is "${text}".`)
}

export function positive(flag: string, text: string): number {
  if (Number(text) > 0) return Number(text)
  throw new Error(`--${flag} must be a positive number, but is "${text}".`)
}

export function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      nodes: { type: "string", default: "1,3" },
      rounds: { type: "string", default: "3" },
      seconds: { type: "string", default: "2" },
      "warm-up": { type: "string", default: String(WARM_UP_SECONDS_MIN) },
      megabytes: { type: "string", default: "100" },
      only: { type: "string", default: KINDS.join(",") },
      without: { type: "string" },
      match: { type: "string", default: "" },
      all: { type: "boolean", default: false },
      together: { type: "boolean", default: false },
      cores: { type: "string" },
      dir: { type: "string", default: tmpdir() },
      out: { type: "string" },
      before: { type: "string" }
    }
  })
  const stamp = new Date().toISOString().slice(0, 16).replace(/[:T]/g, "-")
  return {
    nodes: listOf("nodes", values.nodes, ["1", "3"]).map(Number),
    rounds: positive("rounds", values.rounds),
    seconds: positive("seconds", values.seconds),
    warmUp: positive("warm-up", values["warm-up"]),
    megabytes: positive("megabytes", values.megabytes),
    only: new Set(listOf("only", values.only, KINDS)),
    without: new Set(listOf("without", values.without, ["kafka", "baseline"])),
    match: values.match,
    all: values.all,
    together: values.together,
    cores: values.cores === undefined ? undefined : positive("cores", values.cores),
    dir: resolve(values.dir),
    out: values.out ?? join(PATHS.results, `peers-${stamp}.json`),
    before: values.before === undefined ? undefined : resolve(values.before, "packages/cli/dist/main.cjs")
  }
}

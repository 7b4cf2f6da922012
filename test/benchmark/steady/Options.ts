/** The command line of `npm run bench -- steady`. The options are described in `steady.ts`. */
import { existsSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, resolve } from "node:path"
import { parseArgs } from "node:util"
import { missingForKafka } from "../../kafka/Jars.ts"
import { BEFORE, type Build, buildsOf, KAFKA, KAFKA_FSYNC, OURS } from "../Candidates.ts"
import { listOf, positive } from "../PeerOptions.ts"
import { WARM_UP_SECONDS_MIN } from "../WarmUp.ts"
import { IS_CGROUP_V1 } from "./WriteLimit.ts"

export interface Options {
  readonly nodes: number
  readonly partitions: number
  /** Highest first. */
  readonly rates: ReadonlyArray<number>
  readonly seconds: number
  readonly warmUp: number
  readonly rounds: number
  readonly candidates: ReadonlyArray<string>
  readonly builds: ReadonlyArray<Build>
  readonly client: string
  readonly replay: boolean
  readonly iops: number | undefined
  /** Undefined without `--traces`. */
  readonly slowMs: number | undefined
  readonly plot: string | undefined
  readonly dir: string
}

const FLAGS = {
  nodes: { type: "string", default: "1" },
  partitions: { type: "string", default: "16" },
  rates: { type: "string", default: "10000" },
  seconds: { type: "string", default: "15" },
  "warm-up": { type: "string", default: String(WARM_UP_SECONDS_MIN) },
  rounds: { type: "string", default: "3" },
  only: { type: "string" },
  before: { type: "string" },
  client: { type: "string", default: "librdkafka" },
  replay: { type: "boolean", default: false },
  iops: { type: "string" },
  traces: { type: "boolean", default: false },
  "slow-ms": { type: "string" },
  plot: { type: "string" },
  dir: { type: "string", default: tmpdir() }
} as const

function whole(flag: string, text: string): number {
  if (Number.isInteger(positive(flag, text))) return Number(text)
  throw new Error(`--${flag} must be a whole number, but is "${text}".`)
}

export function readOptions(): Options {
  const { values } = parseArgs({ options: FLAGS })
  const { nodes, client, replay, iops, traces, plot, "warm-up": warmUp, "slow-ms": slowMs } = values
  const before = values.before && resolve(values.before, "packages/cli/dist/main.cjs")
  const only = values.only ?? (before ? "ours,before,kafka" : "ours,kafka")
  const names = new Set(listOf("only", only, ["ours", BEFORE, KAFKA, KAFKA_FSYNC]))
  const problems = [
    process.platform !== "linux" && `This benchmark needs Linux, but this is ${process.platform}.`,
    !["1", "3"].includes(nodes) && `--nodes must be 1 or 3, but is "${nodes}".`,
    !["librdkafka", "java"].includes(client) && `--client must be librdkafka or java, but is "${client}".`,
    names.has(BEFORE) !== Boolean(before) && "Pass both --before CHECKOUT and the candidate before, or neither.",
    before && !existsSync(before) && `${before} does not exist. Run \`npm run build\` there.`,
    (names.has(KAFKA) || names.has(KAFKA_FSYNC) || client === "java") && missingForKafka(),
    iops &&
      IS_CGROUP_V1 &&
      names.has(KAFKA) &&
      "--iops cannot limit Kafka without fsync, because cgroup v1 exempts background writes. Pass --only without kafka.",
    traces && !names.has("ours") && !before && "--traces needs the candidate ours or before.",
    slowMs && !traces && "--slow-ms needs --traces.",
    plot && !existsSync(dirname(plot)) && `The folder of --plot ${plot} does not exist.`
  ].filter(Boolean)
  if (problems.length > 0) throw new Error(problems.join("\n"))
  return {
    nodes: Number(nodes),
    partitions: whole("partitions", values.partitions),
    rates: [...new Set(values.rates.split(",").map((rate) => whole("rates", rate)))].sort((a, b) => b - a),
    seconds: positive("seconds", values.seconds),
    warmUp: positive("warm-up", warmUp),
    rounds: whole("rounds", values.rounds),
    candidates: [...names].map((name) => (name === "ours" ? OURS : name)),
    builds: buildsOf(before),
    client,
    replay,
    iops: iops === undefined ? undefined : whole("iops", iops),
    slowMs: traces ? positive("slow-ms", slowMs ?? "20") : undefined,
    plot,
    dir: resolve(values.dir)
  }
}

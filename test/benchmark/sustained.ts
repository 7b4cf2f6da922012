/**
 * `npm run bench -- sustained`: runs each bulk load for a minute on a new broker. Results are shown per interval, so that
 * a falling rate is visible.
 *
 *   npm run bench -- sustained [--seconds 60] [--match TEXT] [--keep] [--kafka] [--dir FOLDER]
 *
 * `--keep` turns retention off; a load then ends early if the disk would fill up. `--kafka` measures Apache Kafka
 * instead.
 */
import { mkdtempSync, rmSync, statfsSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { prepareTopics, startKafka, startOurs, TOPICS } from "./Candidates.ts"
import { buildBundle, compileGenerators, diskWork, type Generators } from "./Host.ts"
import { median } from "./Numbers.ts"
import { type Figures, measure, ROWS, type Row } from "./Rows.ts"

const SLICE_SECONDS = 5
const FREE_BYTES_MIN = 20e9

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "60" },
    match: { type: "string", default: "" },
    keep: { type: "boolean", default: false },
    kafka: { type: "boolean", default: false },
    dir: { type: "string", default: tmpdir() }
  }
})

const hasSpace = (folder: string): boolean => {
  const { bavail, bsize } = statfsSync(folder)
  return bavail * bsize > FREE_BYTES_MIN
}

async function sustain(row: Row, folder: string, generators: Generators): Promise<ReadonlyArray<Figures>> {
  const broker = await (values.kafka ? startKafka : startOurs)(folder)
  try {
    await prepareTopics(broker)
    const topic = values.keep ? TOPICS.kept : TOPICS.bench
    const run = { generators, port: broker.port, seconds: SLICE_SECONDS, warmUpSeconds: 0, topic }
    const slices: Array<Figures> = []
    while (slices.length * SLICE_SECONDS < Number(values.seconds) && hasSpace(folder)) {
      const before = diskWork(folder)
      const figures = await measure(row, run)
      const { writtenMb, busyMs } = diskWork(folder)
      const disk = { writtenMb: writtenMb - before.writtenMb, busyMs: busyMs - before.busyMs }
      slices.push({ ...figures, ...disk, residentMb: broker.residentMb() })
    }
    return slices
  } finally {
    await broker.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

function render(row: Row, slices: ReadonlyArray<Figures>): string {
  if (slices.length === 0)
    return `${row.title}: skipped, because the disk has less than ${FREE_BYTES_MIN / 1e9} GB free.\n`
  const line = (title: string, figure: string, divisor = 1) => {
    const all = slices.map((slice) => Math.round((slice[figure] ?? Number.NaN) / divisor))
    return `  ${title.padEnd(12)}${all.map((one) => String(one).padStart(6)).join("")}   median ${median(all)}\n`
  }
  return [
    `${row.title}, in intervals of ${SLICE_SECONDS} s\n`,
    line("MB/s", "MBps"),
    line("disk MB/s", "writtenMb", SLICE_SECONDS),
    line("disk busy %", "busyMs", 10 * SLICE_SECONDS),
    line("p99 ms", "p99us", 1_000),
    line("max ms", "maxus", 1_000),
    line("resident MB", "residentMb"),
    line("errors", "errors")
  ].join("")
}

buildBundle()
const folder = mkdtempSync(join(values.dir, "chronik-sustained-"))
try {
  const generators = compileGenerators(folder)
  for (const row of ROWS) {
    if (row.kind !== "produce" || row.records === 1 || !row.title.includes(values.match)) continue
    const slices = await sustain(row, join(folder, "broker"), generators)
    process.stdout.write(render(row, slices))
    if (slices.some(({ errors }) => errors !== 0)) process.exitCode = 1
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}

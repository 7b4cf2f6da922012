/**
 * `npm run bench -- mirror`: copies from Apache Kafka with `mirror` and with MirrorMaker 2, and times `mirror cutover`.
 *
 *   --only copy,cutover   the parts to run                --rounds 3            rounds per row
 *   --megabytes 200       uncompressed size of a backlog  --codecs none,zstd    one row each
 *   --partitions 12       partitions of the copy          --batch-bytes 16384   the source producer's batch.size
 *   --topics 10,1000      topics that share the cutover's 1,000 partitions, one row each
 *
 * It needs Linux, a C compiler, Java, Maven and kcat.
 */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { CODEC_NAMES } from "@chronik-effect/core/record/RecordBatch.ts"
import { exitOnSignals } from "../../support/Children.ts"
import { FOR_CLIENTS, OURS, startKafka } from "../Candidates.ts"
import { writeEvents } from "../Events.ts"
import { buildBundle, compileGenerators, describeHost } from "../Host.ts"
import { listOf, positive } from "../PeerOptions.ts"
import { renderText } from "../Report.ts"
import type { Figures } from "../Rows.ts"
import { WARM_UP_SECONDS_MIN } from "../WarmUp.ts"
import { COPY_LINES, compareCopiers } from "./Copying.ts"
import { CUTOVER_LINES, createSourceTopics, prepareCutover } from "./CuttingOver.ts"

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "copy,cutover" },
    rounds: { type: "string", default: "3" },
    megabytes: { type: "string", default: "200" },
    codecs: { type: "string", default: "none,zstd" },
    partitions: { type: "string", default: "12" },
    "batch-bytes": { type: "string", default: "16384" },
    topics: { type: "string", default: "10,1000" }
  }
})
const numberOf = (flag: keyof typeof values): number => positive(flag, values[flag])
const only = listOf("only", values.only, ["copy", "cutover"])
const topicCounts = values.topics.split(",").map((count) => positive("topics", count))

exitOnSignals()
buildBundle()
console.log(describeHost())
const root = mkdtempSync(join(tmpdir(), "chronik-mirror-"))
process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }))
const fresh = (): string => mkdtempSync(join(root, "run-"))

if (only.includes("copy")) {
  const load = {
    events: writeEvents(root, numberOf("megabytes")),
    partitions: numberOf("partitions"),
    batchBytes: numberOf("batch-bytes")
  }
  const options = { rounds: numberOf("rounds"), warmUp: WARM_UP_SECONDS_MIN, together: false }
  const method = { options, generators: compileGenerators(root) }
  const source = await startKafka(fresh(), 1, { settings: FOR_CLIENTS })
  for (const codec of listOf("codecs", values.codecs, CODEC_NAMES)) {
    const rounds = await compareCopiers({ ...load, source, codec }, method, fresh)
    console.log(renderText({ nodes: 1, title: `copy, compression ${codec}`, lines: COPY_LINES, rounds }))
  }
  await source.stop()
}

for (const count of only.includes("cutover") ? topicCounts : []) {
  const source = await startKafka(fresh(), 3, { settings: {} })
  const topics = await createSourceTopics(source, count)
  const figures: Array<Figures> = []
  while (figures.length < numberOf("rounds")) {
    const measure = await prepareCutover(source, topics, fresh())
    figures.push(await measure())
  }
  const title = `cutover, ${count} topics`
  console.log(renderText({ nodes: 3, title, lines: CUTOVER_LINES, rounds: { [OURS]: figures } }))
  await source.stop()
}

/**
 * What it costs to read a produced batch before it is acknowledged, in each codec: `npm run bench:accepting`.
 *
 * One thread, no broker: header, CRC, unfolding and every record, as `handlers/IncomingBatch` does it in the caller's turn.
 * Processor time, the median of some rounds.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { CODEC_NAMES, Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { acceptBatch, TURN_UNFOLDED_BYTES_MAX } from "@chronik-effect/server/handlers/IncomingBatch.ts"
import { compress } from "@chronik-effect/server/io/Compression.ts"

const ROUNDS = 7
const ROUND_MICROS = 30_000
const NOW = Date.now()
const SHAPES = [
  { records: 1, bytes: 100 },
  { records: 160, bytes: 100 },
  { records: 1, bytes: 16_000 }
] as const

const prng = new Prng(1)
const settings = topicSettings({ configs: new Map() }, defaultBrokerConfig())

/** A line of a log: a third to a quarter of it is left when it is compressed. */
const line = (bytes: number): Uint8Array => {
  let text = ""
  while (text.length < bytes)
    text += `{"level":"info","status":${prng.below(600)},"path":"/item/${prng.below(10_000)}"}`
  return Buffer.from(text.slice(0, bytes))
}

const processorMicros = (): number => {
  const { user, system } = process.cpuUsage()
  return user + system
}

const accept = (batch: Uint8Array, times: number): number => {
  const started = processorMicros()
  for (let i = 0; i < times; i++) {
    const budget = { hereBytes: TURN_UNFOLDED_BYTES_MAX, bytes: TURN_UNFOLDED_BYTES_MAX }
    if (!(acceptBatch(batch, settings, 9, NOW, null, budget) instanceof Uint8Array)) throw new Error("It was refused.")
  }
  return (processorMicros() - started) / times
}

const microsOf = (batch: Uint8Array): number => {
  const times = Math.max(10, Math.ceil(ROUND_MICROS / accept(batch, 200)))
  const rounds = Array.from({ length: ROUNDS }, () => accept(batch, times)).sort((a, b) => a - b)
  return rounds[ROUNDS >> 1]!
}

console.log(`us a batch        ${SHAPES.map(({ records, bytes }) => `${records} x ${bytes} B`.padStart(14)).join("")}`)
for (const codec of Object.values(Codec)) {
  const cells = SHAPES.map(({ records, bytes }) => {
    const content = Array.from({ length: records }, () => ({ timestamp: NOW, key: line(8), value: line(bytes) }))
    return microsOf(buildBatch(content, { codec, compress })).toFixed(1).padStart(14)
  })
  console.log(`${CODEC_NAMES[codec].padEnd(18)}${cells.join("")}`)
}

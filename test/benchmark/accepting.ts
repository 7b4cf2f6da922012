/**
 * `npm run bench -- accepting`: the cost of validating a produced batch before it is acknowledged, for each codec.
 *
 * It runs on one thread without a broker. It checks the header and the CRC, decompresses the batch and parses every
 * record, as `handlers/produce/IncomingBatch` does on the event loop. The result is CPU time, as the median of several rounds.
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { CODEC_NAMES, Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { acceptBatch, TICK_DECOMPRESSED_BYTES_MAX } from "@chronik-effect/server/handlers/produce/IncomingBatch.ts"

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

/** Returns a typical log line, which compresses to a third or a quarter of its size. */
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
    const budget = { inlineBytes: TICK_DECOMPRESSED_BYTES_MAX, bytes: TICK_DECOMPRESSED_BYTES_MAX }
    if (!(acceptBatch(batch, settings, 9, NOW, null, budget) instanceof Uint8Array))
      throw new Error("The batch was rejected.")
  }
  return (processorMicros() - started) / times
}

const microsOf = (batch: Uint8Array): number => {
  const times = Math.max(10, Math.ceil(ROUND_MICROS / accept(batch, 200)))
  const rounds = Array.from({ length: ROUNDS }, () => accept(batch, times)).sort((a, b) => a - b)
  return rounds[ROUNDS >> 1]!
}

console.log(`µs per batch      ${SHAPES.map(({ records, bytes }) => `${records} x ${bytes} B`.padStart(14)).join("")}`)
for (const codec of Object.values(Codec)) {
  const cells = SHAPES.map(({ records, bytes }) => {
    const content = Array.from({ length: records }, () => ({ timestamp: NOW, key: line(8), value: line(bytes) }))
    return microsOf(buildBatch(content, { codec, compress })).toFixed(1).padStart(14)
  })
  console.log(`${CODEC_NAMES[codec].padEnd(18)}${cells.join("")}`)
}

/** Chooses the compression with which a batch of dead letters fits into its topic. */

import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { CODEC_NAMES, Codec, codecId, HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { Data, Effect } from "effect"
import { compressInThread } from "../io/threads/CodecPool.ts"

/** Records cannot be copied to the dead-letter topic. */
export class DeadLetterFailed extends Data.TaggedError("DeadLetterFailed")<{ readonly message: string }> {}

const INLINE_BYTES_MAX = 256 * 1024

type Encoding = readonly [codec: Codec, level?: number]

/** A producer may have compressed harder than the default level does. Our LZ4 and snappy have only one level. */
const STRONGER: Readonly<Record<number, ReadonlyArray<Encoding>>> = {
  [Codec.GZIP]: [[Codec.GZIP], [Codec.GZIP, 9], [Codec.ZSTD, 19]],
  [Codec.SNAPPY]: [[Codec.SNAPPY], [Codec.ZSTD]],
  [Codec.LZ4]: [[Codec.LZ4], [Codec.ZSTD, 9]],
  [Codec.ZSTD]: [[Codec.ZSTD], [Codec.ZSTD, 19]]
}

/**
 * Returns the batch with the topic's codec if that fits, and else with any encoding that does. If none does, the result
 * exceeds the topic's limit. `source` is the batch of the first original.
 */
export const encodeDeadLetters: (
  builder: BatchBuilder,
  target: TopicSettings,
  now: number,
  source?: Uint8Array
) => Effect.Effect<Uint8Array, DeadLetterFailed> = Effect.fnUntraced(function* (builder, target, now, source) {
  const time = target.timestampType === "LogAppendTime" ? { logAppendTime: now } : {}
  const plain = builder.finish(time)
  const records = plain.subarray(HEADER_BYTES)
  const own = (CODEC_NAMES as ReadonlyArray<string>).indexOf(target.compressionType)
  const encodings: Array<Encoding> = own > 0 ? [[own as Codec]] : []
  // High levels are slow, so they are tried only if the producer has shown that the record can fit.
  if (source !== undefined && source.length <= target.maxMessageBytes && plain.length > target.maxMessageBytes)
    encodings.push(...(STRONGER[codecId(source, 0)] ?? []))
  for (const [codec, level] of encodings) {
    const packed =
      records.length <= INLINE_BYTES_MAX && level === undefined
        ? compress(codec, records)
        : yield* Effect.mapError(
            compressInThread(codec, records, level),
            (error) => new DeadLetterFailed({ message: `Compression failed: ${error.message}` })
          )
    if (HEADER_BYTES + packed.length <= target.maxMessageBytes)
      return builder.finish({ ...time, codec, compress: () => packed })
  }
  return plain
})

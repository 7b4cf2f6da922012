/**
 * `cluster conflict`: prints the records that a replica saved before it truncated its log
 * (`server/replication/SavedFiles`). The output has the JSON lines that `produce --json` reads.
 */

import { basename, dirname, resolve } from "node:path"
import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { recordsOf, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { HEADER_BYTES, isTransactional, sizeInBytes } from "@chronik-effect/core/record/RecordBatch.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { orFileFailure, runWithFiles } from "@chronik-effect/platform/input/FileAccess.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import { FileSystem } from "effect/FileSystem"
import * as Option from "effect/Option"
import type { Parsed } from "../../args/Command.ts"
import { writeRecords } from "../../records/RecordOutput.ts"

const NAME = /^(\d+)\.(\d+)-\d+\.\d+\.log$/
/** A batch larger than this is treated as damage, because no broker would have accepted it. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024
const JSON_LINES = { json: true, keySeparator: undefined, delimiter: "\n" }

export async function conflict(parsed: Parsed): Promise<number> {
  const path = parsed.arguments[0]!
  const [, partition, firstOffset] = NAME.exec(basename(path)) ?? []
  if (partition === undefined) {
    throw usage(`${path} is not named like a file of saved records: TOPIC/PARTITION.FIRST-LAST.TIME.log.`)
  }
  const topic = basename(dirname(resolve(path)))
  let transactional = 0
  const print = (batch: Uint8Array) => {
    const records = recordsIn(batch, Number(firstOffset), path)
    if (isTransactional(batch, 0)) transactional += records.length
    return writeRecords(topic, Number(partition), records, JSON_LINES)
  }
  await runWithFiles(forEachBatch(path, print).pipe(orFileFailure("read", path)))
  if (transactional > 0) {
    stderr.print(`The output includes ${plural(transactional, "transactional record")}, which may have been aborted.`)
  }
  return 0
}

const forEachBatch = Effect.fnUntraced(function* (path: string, visit: (batch: Uint8Array) => Promise<void>) {
  const file = yield* FileSystem.use((fs) => fs.open(path))
  const size = Number((yield* file.stat).size)
  const read = Effect.fnUntraced(function* (position: number, length: number) {
    yield* file.seek(BigInt(position), "start")
    const bytes = length >= HEADER_BYTES && length <= BATCH_BYTES_MAX ? yield* file.readAlloc(length) : Option.none()
    if (Option.isSome(bytes) && bytes.value.length === length) return bytes.value
    return yield* Effect.fail(
      new CliFailure(`${path} is damaged: there is no complete record batch at byte ${position}.`)
    )
  })
  for (let position = 0; position < size;) {
    const batch = yield* read(position, sizeInBytes(yield* read(position, HEADER_BYTES), 0))
    yield* Effect.promise(() => visit(batch))
    position += batch.length
  }
})

function recordsIn(batch: Uint8Array, firstOffset: number, path: string): ReadonlyArray<ReadRecord> {
  const records: Array<ReadRecord> = []
  const next = visitBatches({ records: batch, abortedTransactions: null }, firstOffset, (bytes, pos) => {
    const reader = recordsOf(bytes, pos)
    if (!("next" in reader)) return reader
    while (reader.next()) {
      const { offset, timestamp } = reader
      if (offset < firstOffset) continue
      records.push({ offset, timestamp, key: reader.key(), value: reader.value(), headers: reader.headers() })
    }
    return reader.malformed ? clientError("protocol", `Cannot parse a record batch: ${reader.problem}.`) : undefined
  })
  if (typeof next !== "number") throw new CliFailure(`${path} is damaged. ${next.message}`)
  return records
}

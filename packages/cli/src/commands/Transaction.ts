/**
 * `transaction list | describe | find-hanging | abort`, against any Kafka-compatible cluster.
 *
 * A transaction hangs in a partition when its coordinator does not know that it is there: readers of committed records wait for it for ever.
 * Brokers that check this at the first batch (all of ours) have none; those of older clusters may.
 */
import * as TransactionAdmin from "@chronik-effect/server/client/kafka/TransactionAdmin.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { CliFailure } from "../CliFailure.ts"
import { renderTable } from "../render/table.ts"
import { readInt } from "../settings/Setting.ts"
import { print, switched } from "./Flags.ts"
import { withClient } from "./WithClient.ts"

const MINUTE_MS = 60_000
const RIGHT = "right" as const

export async function list(parsed: Parsed): Promise<number> {
  const found = await withClient(parsed, (client) => TransactionAdmin.listTransactions(client))
  if (switched(parsed, "json")) print(JSON.stringify(found))
  else if (found.length === 0) print("There are no transactional ids.")
  else {
    const rows = found.map((one) => [one.transactionalId, one.transactionState, String(one.producerId)])
    print(renderTable([{ title: "TRANSACTIONAL ID" }, { title: "STATE" }, { title: "PRODUCER", align: RIGHT }], rows))
  }
  return 0
}

export async function describe(parsed: Parsed): Promise<number> {
  const id = parsed.arguments[0]!
  const found = await withClient(parsed, (client) => TransactionAdmin.describeTransaction(client, id))
  if (switched(parsed, "json")) {
    print(JSON.stringify(found))
    return 0
  }
  const { transactionState, producerId, producerEpoch, transactionStartTimeMs: since, transactionTimeoutMs } = found
  print(`Transactional id ${id}  ${transactionState}  producer ${producerId}, epoch ${producerEpoch}`)
  if (since > 0) print(`Since ${new Date(since).toISOString()}, aborted after ${transactionTimeoutMs / 1_000} s`)
  const rows = found.topics.map(({ topic, partitions }) => [topic, partitions.join(" ")])
  if (rows.length > 0) print(renderTable([{ title: "TOPIC" }, { title: "PARTITIONS" }], rows))
  return 0
}

export async function findHanging(parsed: Parsed): Promise<number> {
  const minutes = readInt(
    parsed.flags.get("older-than")?.[0] ?? "15",
    "--older-than",
    0,
    1_000_000,
    "a number of minutes"
  )
  const hanging = await withClient(parsed, (client) => TransactionAdmin.findHanging(client, minutes * MINUTE_MS))
  if (switched(parsed, "json")) print(JSON.stringify(hanging))
  else if (hanging.length === 0) print(`No transaction has been hanging for ${minutes} minutes.`)
  else {
    print("Readers of committed records wait for these. To end one:")
    for (const { topic, partition, producer } of hanging) {
      print(`  chronik-effect transaction abort ${topic} ${partition} ${producer.currentTxnStartOffset}`)
    }
  }
  return 0
}

export async function abort(parsed: Parsed): Promise<number> {
  const [topic, ...numbers] = parsed.arguments as [string, string, string]
  const partition = readInt(numbers[0], "the partition", 0, 0x7fff_ffff, "its number")
  const offset = readInt(numbers[1], "the offset", 0, Number.MAX_SAFE_INTEGER, "where the transaction begins")
  await withClient(parsed, (client) =>
    Effect.gen(function* () {
      const open = yield* TransactionAdmin.openTransactions(client, topic, partition)
      const found = open.find(({ producer }) => producer.currentTxnStartOffset === offset)
      if (found === undefined) {
        const others = open.map(({ producer }) => producer.currentTxnStartOffset)
        const known = others.length === 0 ? "It has no open transaction." : `Open ones begin at ${others.join(", ")}.`
        return yield* Effect.fail(
          new CliFailure(`No open transaction begins at offset ${offset} of ${topic}-${partition}. ${known}`)
        )
      }
      yield* TransactionAdmin.abortTransaction(client, found)
    })
  )
  print(`The transaction at offset ${offset} of ${topic}-${partition} is aborted there.`)
  return 0
}

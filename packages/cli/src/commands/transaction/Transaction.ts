/**
 * `transaction list | describe | find-hanging | abort`, for any Kafka-compatible cluster.
 *
 * A transaction hangs in a partition if its coordinator does not know about that partition. read_committed consumers
 * then wait for it forever. Brokers that verify the partition at the first batch, as chronik-effect does, have no
 * hanging transactions; older Kafka clusters may.
 */

import { coordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import * as TransactionAdmin from "@chronik-effect/client/admin/TransactionAdmin.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { ageText } from "@chronik-effect/core/text/Units.ts"
import { abortTransaction } from "@chronik-effect/plans/kinds/AbortTransaction.ts"
import { terminateTransaction } from "@chronik-effect/plans/kinds/TerminateTransaction.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { readDuration } from "../../args/Time.ts"
import { runChange } from "../../connect/Confirm.ts"
import { textIfEmpty } from "../../connect/EmptyList.ts"
import { withClient } from "../../connect/WithClient.ts"
import { warnBesideResult } from "../../render/findings.ts"
import { renderTable } from "../../render/table.ts"

const MINUTE_MS = 60_000
const RIGHT = "right" as const

export async function list(parsed: Parsed): Promise<number> {
  const { found, findings, none } = await withClient(
    parsed,
    Effect.fnUntraced(function* (client) {
      const found = yield* TransactionAdmin.listTransactions(client)
      const findings = yield* coordinatorFindings(client, "transactions")
      return { found, findings, none: yield* textIfEmpty(client, "transactions", found) }
    })
  )
  warnBesideResult(findings, isSet(parsed, "json"))
  if (isSet(parsed, "json")) print(JSON.stringify(found))
  else if (none !== undefined && findings.length === 0) print(none)
  else if (found.length > 0) {
    const rows = found.map((one) => [one.transactionalId, one.transactionState, String(one.producerId)])
    print(renderTable([{ title: "TRANSACTIONAL ID" }, { title: "STATE" }, { title: "PRODUCER", align: RIGHT }], rows))
  }
  return 0
}

export async function describe(parsed: Parsed): Promise<number> {
  const id = parsed.arguments[0]!
  const found = await withClient(parsed, (client) => TransactionAdmin.describeTransaction(client, id))
  if (isSet(parsed, "json")) {
    print(JSON.stringify(found))
    return 0
  }
  const { transactionState, producerId, producerEpoch, transactionStartTimeMs: since, transactionTimeoutMs } = found
  print(`Transactional ID ${id}  ${transactionState}  producer ${producerId}, epoch ${producerEpoch}`)
  if (since > 0) print(`Started at ${new Date(since).toISOString()}, timeout ${transactionTimeoutMs / 1_000} s`)
  const rows = found.topics.map(({ topic, partitions }) => [topic, partitions.join(" ")])
  if (rows.length > 0) print(renderTable([{ title: "TOPIC" }, { title: "PARTITIONS" }], rows))
  return 0
}

export async function findHanging(parsed: Parsed): Promise<number> {
  const text = parsed.flags.get("older-than")?.[0] ?? "15m"
  const ageMs = readDuration(text, "--older-than", { unit: "minutes", minMs: 0, maxMs: 1_000_000 * MINUTE_MS })
  const age = ageMs % MINUTE_MS === 0 ? plural(ageMs / MINUTE_MS, "minute") : ageText(ageMs)
  const [hanging, findings, seesTopics, seesIds] = await withClient(parsed, (client) =>
    Effect.all([
      TransactionAdmin.findHanging(client, ageMs),
      coordinatorFindings(client, "transactions"),
      seesWhole(client, "topics"),
      seesWhole(client, "transactions")
    ])
  )
  if (!seesTopics) warn("ACLs can hide topics from you, and those were not checked.")
  if (!seesIds && hanging.length > 0)
    warn(
      "ACLs can hide transactions from you, and those only seem to hang. Check as another user before you abort one."
    )
  if (hanging.length > 0)
    warnBesideResult(
      findings,
      isSet(parsed, "json"),
      "The transactions of an unavailable coordinator only seem to hang."
    )
  if (isSet(parsed, "json")) print(JSON.stringify(hanging))
  else if (hanging.length === 0) print(`No transaction has been hanging for ${age} or longer.`)
  else {
    print("These hanging transactions block read_committed consumers. To abort them, run:")
    for (const { topic, partition, producer } of hanging) {
      print(`  ${command("chronik-effect transaction abort", topic, partition, producer.currentTxnStartOffset)}`)
    }
  }
  return 0
}

async function terminate(parsed: Parsed, transactionalId: string): Promise<number> {
  const change = { call: "terminateTransaction", transactionalId } as const
  const done = await withClient(parsed, (client) => runChange(parsed, terminateTransaction, client, change))
  if (done) print(`Aborted the transaction of "${transactionalId}".`)
  return 0
}

export async function abort(parsed: Parsed): Promise<number> {
  if (parsed.arguments.length === 1) return terminate(parsed, parsed.arguments[0]!)
  if (parsed.arguments.length === 2)
    throw usage("The offset is missing. Give a transactional ID alone, or a topic, a partition and an offset.")
  const [topic, ...numbers] = parsed.arguments as [string, string, string]
  const partition = readInt(numbers[0], "The partition", 0, 0x7fff_ffff, "a partition number")
  const offset = readInt(numbers[1], "The offset", 0, Number.MAX_SAFE_INTEGER, "an offset")
  const change = { call: "abortTransaction", topic, partition, offset } as const
  const done = await withClient(parsed, (client) => runChange(parsed, abortTransaction, client, change), [topic])
  if (done) print(`Aborted the transaction at offset ${offset} of ${topic}-${partition}.`)
  return 0
}

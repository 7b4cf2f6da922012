/** `consume --share`: reads as a member of a share group, and accepts each record once it is printed. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { resolveGroup } from "@chronik-effect/client/admin/GroupPositions.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import { shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { openTransactionsIn } from "@chronik-effect/client/consume/OpenTransactions.ts"
import { type Delivery, makeShareConsumer } from "@chronik-effect/client/share/ShareConsumer.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { dryRunEnding } from "../../render/dryRun.ts"
import { warnOfHidden } from "./ConsumeHidden.ts"

/** The most records that the command holds at a time. */
const RECORDS_MAX = 500

export interface ShareRun {
  readonly group: string
  readonly topic: string
  readonly count: number
  readonly follow: boolean
  readonly isJson: boolean
  /** Prints no records, because only a member can learn which ones are available. */
  readonly isDryRun: boolean
  readonly timeoutMs: number
  readonly print: (partition: number, records: ReadonlyArray<ReadRecord>) => Effect.Effect<void, CliFailure>
}

/** Ctrl-C waits for this step, so that a printed record is not delivered again. */
const printAndAccept = Effect.fnUntraced(function* ({ print, follow }: ShareRun, deliveries: ReadonlyArray<Delivery>) {
  for (const [partition, own] of Map.groupBy(deliveries, (one) => one.partition)) {
    yield* print(
      partition,
      own.map(({ record }) => record)
    )
    const results = yield* Effect.forEach(own, (one) => Effect.result(one.acknowledge("accept")), {
      concurrency: "unbounded"
    })
    const failed = results.find((result) => result._tag === "Failure")
    if (failed === undefined) continue
    const message = `Some printed records may be delivered again, because accepting them failed. ${failed.failure.message}`
    if (!follow) return yield* Effect.fail(new CliFailure(message))
    warn(message)
  }
}, Effect.uninterruptible)

/** A user who may not read the group's isolation level gets the warning too. The records are printed, so it cannot fail. */
const warnOfHiddenShares = Effect.fnUntraced(
  function* (client: KafkaClient, { group, topic, isJson }: ShareRun) {
    const findings = yield* openTransactionsIn(client, topic)
    if (findings.length === 0) return
    const configs = yield* ifAllowed(askingFirst(describeConfigs(client, { kind: "group", name: group })), [])
    if (configs.find(({ name }) => name === "share.isolation.level")?.value === "read_uncommitted") return
    warnOfHidden(findings, isJson, "consume without --share, and with --isolation-level read_uncommitted")
  },
  Effect.catch(({ message }) => Effect.sync(() => warn(`Cannot check for open transactions. ${message}`)))
)

export const consumeShared = Effect.fnUntraced(function* (
  client: KafkaClient,
  run: ShareRun
): Effect.fn.Return<void, ClientError | CliFailure, Scope.Scope> {
  const { group, topic, count, follow, timeoutMs } = run
  yield* resolveGroup(client, group, true)
  if (run.isDryRun)
    return void stderr.print([
      `Share group ${group} will take records from ${topic}, and accept them.`,
      dryRunEnding(1)
    ])
  let isNew = !(yield* shareOffsets(client, group)).some((one) => one.topic === topic)
  const fatal = Deferred.makeUnsafe<never, ClientError>()
  let lastError = clientError("timeout", `Share group ${group} could not fetch from ${topic} in time (--timeout).`)
  const onError = (error: ClientError): void => {
    if (!error.retriable) Deferred.doneUnsafe(fatal, Effect.fail(error))
    else if (error.message !== lastError.message) warn(`Retrying: ${error.message}`)
    lastError = error
  }
  const consumer = yield* makeShareConsumer(client, { group, topic, onError })
  const take = Effect.raceFirst(consumer.take, Deferred.await(fatal))
  const next = follow ? take : Effect.timeoutOrElse(take, { duration: timeoutMs, orElse: () => Effect.fail(lastError) })
  // It never acquires more than it will print, because a released record has used up one of its attempts.
  for (let printed = 0, requested = 0; printed < count; isNew = false) {
    const wanted = Math.min(count, printed + RECORDS_MAX)
    consumer.request(wanted - requested)
    requested = wanted
    const deliveries = yield* next
    if (deliveries.length === 0 && isNew) {
      warn(
        `Share group ${group} is new to ${topic}, and by default starts at its end. To read older records, run ` +
          '"group reset" with --to-earliest.'
      )
    }
    if (deliveries.length === 0 && !follow) return yield* warnOfHiddenShares(client, run)
    yield* printAndAccept(run, deliveries)
    printed += deliveries.length
  }
})

/** A consumer of one topic: it prepares the topics, joins its group, and turns the member's orders into claims. */
import { needing } from "@chronik-effect/client/admin/Denials.ts"
import { readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Member, type Notice } from "@chronik-effect/client/consume/Member.ts"
import type { Order } from "@chronik-effect/client/consume/Membership.ts"
import { Reader } from "@chronik-effect/client/consume/Reader.ts"
import { RETENTION_MS } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { createLike, growLike, requireAccess, topicExists } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { ensureTopic } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { randomUUID } from "@chronik-effect/queue/api/Host.ts"
import { TIMER_MS_MAX } from "@chronik-effect/queue/api/OptionChecks.ts"
import * as Clock from "effect/Clock"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import type * as Scope from "effect/Scope"
import type { Consumer, JoinOptions } from "../api/Engine.ts"
import { type ClaimParts, PartitionClaim } from "./Claims.ts"
import { PageBudget } from "./PageBudget.ts"
import { run } from "./Problems.ts"
import { SpareBuffers } from "./SpareBuffers.ts"
import { patiently, stillExisting, warnOfWaits } from "./Waiting.ts"

const IDLE_CHECK_MS = 2_000

/** Dead letters wait for a person, so a new topic keeps them for ever. A topic that the user has named stays as it is. */
const prepareDeadLetters = Effect.fnUntraced(function* (
  client: KafkaClient,
  model: string,
  { topic: name, isChosen }: NonNullable<JoinOptions["deadLetter"]>
): Effect.fn.Return<void, ClientError> {
  const isNew = yield* createLike(client, model, { name, configs: new Map([[RETENTION_MS, "-1"]]) })
  yield* requireAccess(client, name, "Write")
  if (!isNew && !isChosen) yield* growLike(client, model, name)
})

function noticeText({ topic, group }: JoinOptions, notice: Notice): string {
  const who = `The consumer of ${topic} in group ${group}`
  const why = notice.error.message
  if (notice._tag === "Waiting") return `${who} cannot reach its coordinator, and keeps trying. ${why}`
  if (notice._tag === "NotLeft")
    return `${who} could not leave, so its partitions move when its session expires. ${why}`
  const { uncommitted } = notice
  const repeats = uncommitted.length > 0 ? ` Handled records of partitions ${uncommitted.join(", ")} may repeat.` : ""
  return `${who} has lost its partitions.${repeats} ${why}`
}

export class GroupConsumer implements Consumer {
  readonly ended: Promise<void>
  readonly #client: KafkaClient
  readonly #options: JoinOptions
  readonly #claims = new Map<number, PartitionClaim>()
  readonly #stopped = Deferred.makeUnsafe<undefined>()
  #member: Member | undefined

  constructor(client: KafkaClient, options: JoinOptions) {
    this.#client = client
    this.#options = options
    const reading = needing(client, onTopic("READ", options.topic), onGroup("READ", options.group))
    // After a defect, no fiber may go on with a partition that the group will give away.
    const abortAll = Effect.sync(() => {
      for (const claim of this.#claims.values()) claim.abort()
    })
    this.ended = run(Effect.scoped(Effect.ensuring(reading(this.#consume()), abortAll)))
  }

  stop(timeoutMs?: number): void {
    Deferred.doneUnsafe(this.#stopped, Effect.undefined)
    this.#member?.leave()
    if (timeoutMs !== undefined && timeoutMs < this.#options.stopTimeoutMs)
      for (const claim of this.#claims.values()) claim.stop(timeoutMs)
  }

  #consume(): Effect.Effect<void, ClientError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      const [client, options] = [this.#client, this.#options]
      const { topic, group, deadLetter, stopTimeoutMs, onWarning } = options
      const warnIfMissing = Effect.map(topicExists(client, topic), (exists) => {
        if (!exists)
          onWarning(
            `Topic ${topic} does not exist, so the consumer tries to create it. Check the name if that is unexpected.`
          )
      })
      const prepare = Effect.tap(Effect.andThen(warnIfMissing, ensureTopic(client, topic)), () =>
        deadLetter === undefined ? Effect.void : prepareDeadLetters(client, topic, deadLetter)
      )
      const found = yield* Effect.raceFirst(Deferred.await(this.#stopped), patiently(prepare, topic, onWarning))
      if (found === undefined || Deferred.isDoneUnsafe(this.#stopped)) return
      const { topicId } = found
      const scope = yield* Effect.scope
      const member = new Member(client, {
        group,
        topic,
        topicId,
        memberId: randomUUID(),
        // After the handler, the last commit needs time too.
        rebalanceTimeoutMs: Math.min(TIMER_MS_MAX, stopTimeoutMs + client.timeoutMs),
        clock: yield* Clock.Clock,
        onOrders: (orders) => this.#obey(parts, scope, orders),
        onNotice: (notice) => onWarning(noticeText(options, notice))
      })
      const buffers = new SpareBuffers()
      const budget: ClaimParts["budget"] = new PageBudget(() => reader.wake())
      const isPaused = (): boolean => budget.isFull
      const reader = new Reader(client, scope, { copy: buffers.copy, onWaiting: warnOfWaits(onWarning), isPaused })
      const onRelease = (partition: number): void => {
        this.#claims.delete(partition)
        member.release(partition)
      }
      const parts: ClaimParts = { ...options, topicId, member, reader, buffers, budget, onRelease }
      this.#member = member
      // A group takes away the partitions of a deleted topic, so no fetch is left to notice the deletion.
      const check = Effect.suspend(() =>
        this.#claims.size > 0 ? Effect.void : stillExisting(client, parts, onWarning)
      )
      const watch = Effect.forever(Effect.delay(check, IDLE_CHECK_MS))
      yield* Effect.forkScoped(Effect.catch(watch, (error) => Effect.sync(() => member.fail(error))))
      yield* member.run
    })
  }

  #obey(parts: ClaimParts, scope: Scope.Scope, orders: ReadonlyArray<Order>): void {
    const starts = orders.filter((order) => order._tag === "Start")
    const claims = starts.map(({ partition }) => new PartitionClaim(parts, partition))
    // A fiber can end at once and so cause further orders, which must find every claim.
    for (const claim of claims) this.#claims.set(claim.partition, claim)
    for (const [at, { offset }] of starts.entries()) if (offset >= 0) claims[at]!.open(Exit.succeed(offset))
    const unplaced = claims.filter((_, at) => starts[at]!.offset < 0)
    if (unplaced.length > 0) Fiber.runIn(Effect.runFork(this.#openAtStart(unplaced)), scope)
    for (const claim of claims) claim.start()
    for (const { _tag, partition } of orders) {
      if (_tag === "Stop") this.#claims.get(partition)?.stop(this.#options.stopTimeoutMs)
      if (_tag === "Abort") this.#claims.get(partition)?.abort()
    }
  }

  #openAtStart(claims: ReadonlyArray<PartitionClaim>): Effect.Effect<void> {
    const { topic, onWarning } = this.#options
    const places = claims.map(({ partition }) => ({ topic, partition }))
    const starts = patiently(readOffsets(this.#client, places, { start: START }), topic, onWarning)
    return Effect.map(Effect.exit(starts), (exit) => {
      for (const [at, claim] of claims.entries()) claim.open(Exit.map(exit, (all) => all[at]!.start))
    })
  }
}

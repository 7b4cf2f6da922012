/** `stream`: the records of a range, without a group. It emits the records before one that does not decode, and then fails. */
import type { NonEmptyReadonlyArray } from "effect/Array"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type * as Pull from "effect/Pull"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import type { Engine, Page, ScanOptions } from "../api/Engine.ts"
import type { TopicRecord } from "../api/Types.ts"
import { warnings } from "./Consuming.ts"
import { attempt, attemptNow, RecordError, type TopicError } from "./Errors.ts"
import { decodeSome, type Format } from "./Records.ts"

type Records<A> = Pull.Pull<NonEmptyReadonlyArray<TopicRecord<A>>, TopicError | RecordError>

const pullOf = Effect.fnUntraced(function* <A>(
  engine: Engine,
  format: Format<A>,
  options: Omit<ScanOptions, "onWarning">
): Effect.fn.Return<Records<A>, TopicError, Scope.Scope> {
  const { topic } = options
  const onWarning = yield* warnings
  const scan = yield* Effect.acquireRelease(
    attemptNow(() => engine.scan({ ...options, onWarning })),
    ({ close }) => Effect.promise(close)
  )
  let page: Page | undefined
  let at = 0
  const reached = new Set<number>()
  /** A time that no record had reached at the start stands for the end of the log, so earlier records can follow. */
  const firstOf = ({ partition, records }: Page): number => {
    const { from } = options
    if (typeof from !== "number" || reached.has(partition)) return 0
    const first = records.findIndex(({ timestamp }) => timestamp >= from)
    if (first < 0) return records.length
    reached.add(partition)
    return first
  }
  /** An interrupted pull leaves its page to the next. */
  let taking: Promise<Page | undefined> | undefined
  return Effect.gen(function* () {
    while (page === undefined || at >= page.records.length) {
      page = yield* attempt(() => (taking ??= scan.take()))
      taking = undefined
      if (page === undefined) return yield* Cause.done()
      at = firstOf(page)
    }
    const place = { topic, partition: page.partition, offset: page.records[at]!.offset }
    const records = yield* Effect.mapError(
      decodeSome({ topic, format }, page, at, page.records.length),
      (error) => new RecordError<never>(place, 1, Cause.fail(error))
    )
    at += records.length
    return records
  })
})

export const streamOf = <A>(
  engine: Engine,
  format: Format<A>,
  options: Omit<ScanOptions, "onWarning">
): Stream.Stream<TopicRecord<A>, TopicError | RecordError> =>
  // `Stream.scoped` would end the scan if one pull is interrupted.
  Stream.unwrap(Effect.map(pullOf(engine, format, options), (pull) => Stream.fromPull(Effect.succeed(pull))))

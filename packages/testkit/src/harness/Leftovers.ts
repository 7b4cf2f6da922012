/**
 * Ends what the clients of a snapshot's broker left open. They are not connected to this broker, so a group would wait
 * for its old members at the first join, and an open transaction would block `read_committed` consumers.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { Effect } from "effect"
import { removeShareMember } from "./Eviction.ts"

/** Each attempt waits a quarter of a second for the coordinator's state to load. */
const ATTEMPTS_MAX = 120

const loaded = Effect.fnUntraced(function* <A>(
  read: Effect.Effect<{ readonly errorCode: ErrorCode; readonly value?: A | undefined }>
) {
  for (let attempt = 1; ; attempt++) {
    const { errorCode, value } = yield* read
    if (value !== undefined) return value
    if (errorCode !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS || attempt === ATTEMPTS_MAX) {
      return yield* Effect.fail(new Error(`Cannot load the snapshot's groups and transactions (error ${errorCode}).`))
    }
  }
})

const removeMembers = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  for (const { groupId, groupState, groupType } of yield* loaded(groups.list([], []))) {
    if (groupState === "Empty") continue
    if (groupType === "share") {
      const { members } = yield* loaded(groups.describeShare(groupId))
      for (const { memberId } of members) yield* removeShareMember(groups, groupId, memberId)
      continue
    }
    const group =
      groupType === "consumer"
        ? yield* loaded(groups.describeConsumer(groupId))
        : yield* loaded(groups.describe(groupId))
    if ("missing" in group) continue
    const members = group.members.map(({ memberId }) => ({ memberId, groupInstanceId: null }))
    yield* groups.ask({ _tag: "Leave", groupId, members })
  }
})

const abortTransactions = Effect.gen(function* () {
  const transactions = yield* TransactionCoordinator
  const states = ["Ongoing", "PrepareCommit", "PrepareAbort"]
  const open = yield* loaded(transactions.list({ states, producerIds: [], longerThanMs: -1, matches: () => true }))
  for (const { transactionalId, timeoutMs, transactionState } of open) {
    // This is what a new producer with the same id does.
    if (transactionState === "Ongoing")
      yield* transactions.ask({ _tag: "Initialize", transactionalId, timeoutMs, expected: undefined })
    yield* transactions.ending(transactionalId) ?? Effect.void
  }
})

export const endLeftovers: Effect.Effect<void, Error, GroupCoordinator | TransactionCoordinator> = Effect.andThen(
  removeMembers,
  abortTransactions
)

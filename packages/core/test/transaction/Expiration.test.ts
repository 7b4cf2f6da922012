import { expect, it } from "vitest"
import { UNLIMITED_ROOM } from "../../src/memory/MemoryAccount.ts"
import type { TransactionCommand } from "../../src/transaction/Commands.ts"
import { TransactionMachine } from "../../src/transaction/TransactionMachine.ts"
import { momentAt } from "../model/Moments.ts"

const EXPIRATION_MS = 1_000

it("a transactional id does not expire during a transaction, or while its record is being written", () => {
  const config = { timeoutMsMax: () => 60_000, expirationMs: () => EXPIRATION_MS, cleanupIntervalMs: () => 1 }
  const machine = new TransactionMachine(config, () => 7, UNLIMITED_ROOM)
  const initialize = (transactionalId: string) =>
    ({ _tag: "Initialize", transactionalId, timeoutMs: 60_000, expected: undefined }) as const
  const partitions = new Map([["t", [0]]])
  const committed: ReadonlyArray<TransactionCommand> = [
    initialize("idle"),
    initialize("open"),
    { _tag: "Enrol", transactionalId: "open", producerId: 7, producerEpoch: 0, partitions, clientVersion: 0 }
  ]
  for (const command of committed)
    for (const record of machine.decide(1, command, momentAt(0)).records) machine.replay(record, momentAt(0))
  machine.decide(2, initialize("unwritten"), momentAt(0))
  const expiredAt = (now: number) => machine.decide(3, { _tag: "Forget" }, momentAt(now)).records
  expect(expiredAt(EXPIRATION_MS - 1)).toEqual([])
  expect(expiredAt(EXPIRATION_MS)).toEqual([{ transactionalId: "idle", value: null }])
})

it("time that is in doubt does not count toward the age of a transactional id", () => {
  const config = { timeoutMsMax: () => 60_000, expirationMs: () => EXPIRATION_MS, cleanupIntervalMs: () => 1 }
  const machine = new TransactionMachine(config, () => 7, UNLIMITED_ROOM)
  const command = { _tag: "Initialize", transactionalId: "idle", timeoutMs: 60_000, expected: undefined } as const
  for (const record of machine.decide(1, command, momentAt(0)).records) machine.replay(record, momentAt(0))
  const expiredAt = (now: number) =>
    machine.decide(2, { _tag: "Forget" }, { ...momentAt(now), expiry: { nowMs: now, doubtedMs: () => 70 } }).records
      .length
  expect([EXPIRATION_MS + 69, EXPIRATION_MS + 70].map(expiredAt)).toEqual([0, 1])
})

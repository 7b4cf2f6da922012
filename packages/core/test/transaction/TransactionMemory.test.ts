import { expect, it } from "vitest"
import { MemoryAccount } from "../../src/memory/MemoryAccount.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import type { TransactionCommand } from "../../src/transaction/Commands.ts"
import { TransactionMachine } from "../../src/transaction/TransactionMachine.ts"
import { momentAt } from "../model/Moments.ts"

const { NONE, POLICY_VIOLATION } = ErrorCode

it("at the limit, only known ids and those of a queue start, until an id expires", () => {
  const account = new MemoryAccount({ limitBytes: 500, usableBytes: 10_000 })
  const ledger = account.open()
  ledger.measure = () => machine.measure()
  const config = { timeoutMsMax: () => 60_000, expirationMs: () => 1_000, cleanupIntervalMs: () => 1 }
  const machine: TransactionMachine = new TransactionMachine(config, () => 7, ledger)
  account.loaded(ledger)
  const ask = (command: TransactionCommand, nowMs = 0) => {
    const { records, responses } = machine.decide(1, command, momentAt(nowMs))
    for (const record of records) machine.replay(record, momentAt(nowMs))
    ledger.settle()
    return responses[0]?.response
  }
  const start = (transactionalId: string) =>
    ask({ _tag: "Initialize", transactionalId, timeoutMs: 60_000, expected: undefined })
  expect(["old", "new", "old", "queue.wait.t", "queue.redriven.g"].map(start)).toMatchObject(
    [NONE, POLICY_VIOLATION, NONE, NONE, NONE].map((errorCode) => ({ errorCode }))
  )
  ask({ _tag: "Forget" }, 1_000)
  expect(account.chargedBytes).toBe(0)
  expect(start("new")).toMatchObject({ errorCode: NONE })
})

import { MemoryAccount } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { expect, it } from "vitest"
import { ShardMemory } from "../../src/coordinator/ShardMemory.ts"

it("a shard's measure replaces what it was admitted, and a new load or a close leaves nothing behind", () => {
  const account = new MemoryAccount({ limitBytes: 1_000 })
  const memory = new ShardMemory(account, () => "fixed")
  const state = () => [account.chargedBytes, account.judge(100, "entry", "fixed")]
  const room = memory.open()
  expect(state()).toEqual([0, "loading"])
  memory.settle({ groups: 200 })
  room.admit("groups", 300, "entry")
  expect(state()).toEqual([500, "fits"])
  memory.settle({ groups: 450 })
  expect(state()).toEqual([450, "fits"])
  memory.open()
  memory.close()
  expect(state()).toEqual([0, "fits"])
})

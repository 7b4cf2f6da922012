import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { Effect, Schema } from "effect"
import { expect, it } from "vitest"
import { changeEntries, isCopy } from "../../src/mirror/state/Entries.ts"
import { openState } from "../../src/mirror/state/State.ts"
import { run, startPair } from "./Pair.ts"

it("shares values between commands, but not between sources", async () => {
  await using pair = await startPair()
  const [{ state, target, warn }, other] = [await pair.open(), (await pair.open()).state]
  expect((await run(target.metadata(null))).topics).toEqual([])
  const large = "x".repeat(300_000)
  await run(state.set(Array.from({ length: 10 }, (_, index) => [`key${index}`, large])))
  await run(state.set([["key0", undefined]]))
  await run(other.refresh)
  expect(other.get("key0", Schema.String)).toBeUndefined()
  expect(other.get("key9", Schema.String)).toBe(large)
  expect((await run(openState(target, "another", warn))).get("key9", Schema.String)).toBeUndefined()
  await run(other.set([["key9", large]]))
  expect(await pair.target.topic("_mirror").records()).toHaveLength(11)
  expect(other.get("key9", Schema.Number)).toBeUndefined()
  expect(pair.warnings).toEqual([expect.stringContaining("key9 in topic _mirror is invalid")])
})

it("still knows a copied quota after its change has failed", async () => {
  await using pair = await startPair()
  const old = { id: "quota", value: 1 }
  const fail = () => Effect.fail(clientError("closed", "killed"))
  const change = changeEntries(await pair.open(), new Map([[old.id, old]]), "set", [{ ...old, value: 2 }], fail)
  await expect(run(change)).rejects.toThrow("killed")
  expect(isCopy(await pair.open(), old)).toBe(true)
})

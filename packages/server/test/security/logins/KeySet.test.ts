import { exportJWK, generateKeyPair, jwtVerify, SignJWT } from "jose"
import { expect, it, vi } from "vitest"
import { type KeySetFailure, openKeySet } from "../../../src/security/KeySet.ts"

it("keeps its keys during an outage, and drops a withdrawn key at the next refresh", async () => {
  const { privateKey, publicKey } = await generateKeyPair("ES256")
  const token = await new SignJWT({}).setProtectedHeader({ alg: "ES256", kid: "a" }).sign(privateKey)
  const published = [{ ...(await exportJWK(publicKey)), kid: "a" }]
  let keys: ReadonlyArray<object> | undefined = published
  using _ = vi
    .spyOn(globalThis, "fetch")
    .mockImplementation(async () => Response.json({ keys }, { status: keys ? 200 : 503 }))
  let failure: KeySetFailure | undefined
  const retries: Array<() => void> = []
  let read = Promise.withResolvers<void>()
  const retry = (): Promise<void> => {
    read = Promise.withResolvers()
    retries.at(-1)!()
    return read.promise
  }
  let nowMs = 0
  const url = "https://keys.invalid/"
  const keySet = await openKeySet({
    url,
    refreshMs: 1_000,
    nowMs: () => nowMs,
    after: (_, callback) => void retries.push(callback),
    onRead: (found) => {
      failure = found
      read.resolve()
    }
  })
  const isAcceptedLater = (delayMs = 1_000) => {
    nowMs += delayMs
    return jwtVerify(token, keySet).then(
      () => true,
      () => false
    )
  }
  expect(await isAcceptedLater()).toBe(true)
  keys = undefined
  expect([await isAcceptedLater(), await isAcceptedLater()]).toEqual([true, true])
  expect(failure).toMatchObject({ _tag: "key-set-unavailable", url, hasKeys: true })
  expect(retries).toHaveLength(1)
  await retry()
  expect(retries, "a failed retry schedules another").toHaveLength(2)
  keys = published
  await retry()
  expect(failure).toBeUndefined()
  keys = []
  expect([await isAcceptedLater(999), await isAcceptedLater(1)]).toEqual([true, false])
})

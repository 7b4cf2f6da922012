import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { exportJWK, generateKeyPair, jwtVerify, SignJWT } from "jose"
import { expect, it } from "vitest"
import { type KeySetFailure, openKeySet } from "../../src/security/KeySet.ts"

it("keeps its keys during an outage, and drops a withdrawn key at the next refresh", async () => {
  const { privateKey, publicKey } = await generateKeyPair("ES256")
  const token = await new SignJWT({}).setProtectedHeader({ alg: "ES256", kid: "a" }).sign(privateKey)
  let keys: ReadonlyArray<object> | undefined = [{ ...(await exportJWK(publicKey)), kid: "a" }]
  await using server = createServer((_, response) => response.writeHead(keys ? 200 : 503).end(JSON.stringify({ keys })))
  await once(server.listen(0, "127.0.0.1"), "listening")
  let failure: KeySetFailure | undefined
  const retries: Array<() => void> = []
  let nowMs = 0
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const keySet = await openKeySet({
    url,
    refreshMs: 1_000,
    nowMs: () => nowMs,
    after: (_, retry) => void retries.push(retry),
    onRead: (found) => {
      failure = found
    }
  })
  const isAcceptedLater = () => {
    nowMs += 1_000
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
  retries[0]!()
  await expect.poll(() => retries, { message: "a failed retry schedules another", timeout: 10_000 }).toHaveLength(2)
  keys = []
  retries[1]!()
  await expect.poll(() => failure, { timeout: 10_000 }).toBeUndefined()
  expect(await isAcceptedLater()).toBe(false)
})

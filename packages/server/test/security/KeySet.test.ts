import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { exportJWK, generateKeyPair, jwtVerify, SignJWT } from "jose"
import { expect, it } from "vitest"
import { openKeySet } from "../../src/security/KeySet.ts"

it("keeps its keys during an outage, and drops a withdrawn key at the next refresh", async () => {
  const { privateKey, publicKey } = await generateKeyPair("ES256")
  const token = await new SignJWT({}).setProtectedHeader({ alg: "ES256", kid: "a" }).sign(privateKey)
  let keys: ReadonlyArray<object> | undefined = [{ ...(await exportJWK(publicKey)), kid: "a" }]
  await using server = createServer((_, response) => response.writeHead(keys ? 200 : 503).end(JSON.stringify({ keys })))
  await once(server.listen(0, "127.0.0.1"), "listening")
  const warnings: Array<string> = []
  let nowMs = 0
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const keySet = await openKeySet({
    url,
    refreshMs: 1_000,
    nowMs: () => nowMs,
    warn: (message) => warnings.push(message)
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
  expect(warnings).toEqual([expect.stringContaining("last keys stay in use")])
  keys = []
  await expect.poll(isAcceptedLater, { timeout: 10_000 }).toBe(false)
})

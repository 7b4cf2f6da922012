/** With SCRAM, our client also authenticates the broker. */
import { authenticate } from "@chronik-effect/client/connection/ClientLogin.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { startLoginNode } from "./LoginNode.ts"

it.each<[string, RegExp, string, string | undefined]>([
  ["nothing", /^$/, "", undefined],
  ["another nonce", /^r=/, "r=x", "not a valid SCRAM message"],
  ["no challenge", /^r=.*/, "", "not a valid SCRAM message"],
  ["too few iterations", /i=\d+$/, "i=4095", "the minimum is 4096"],
  ["another signature", /^v=.*/, `v=${Buffer.alloc(32).toString("base64")}`, "signature is invalid"],
  ["no signature", /^v=.*/, "", "signature is invalid"]
])("the broker's messages are altered with %s", async (_, pattern, replacement, problem) => {
  await using node = await startLoginNode()
  await node.setPassword("carol", "secret")
  const client = node.connect()
  const connection = {
    address: "broker",
    requestIn: (api: never, version: number, request: never) =>
      Effect.promise(() => client.send(api, version, request)),
    request: (_: unknown, { authBytes }: { readonly authBytes: Uint8Array }) =>
      Effect.promise(async () => {
        const message = await client.token(Buffer.from(authBytes).toString())
        return { errorCode: 0, authBytes: Buffer.from(message!.replace(pattern, replacement)) }
      })
  }
  const login = authenticate(connection as never, { user: "carol", password: "secret", mechanism: "SCRAM-SHA-256" })
  const reason = await Effect.runPromise(
    Effect.match(login, { onSuccess: () => undefined, onFailure: (e) => e.reason })
  )
  expect(reason).toEqual(
    problem && { _tag: "broker-not-verified", address: "broker", detail: expect.stringContaining(problem) }
  )
})

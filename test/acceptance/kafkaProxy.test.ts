/** Kroxylicious and kafka-proxy forward the announcement of the private calls, but close the connection on their keys. */
import { isPermitted } from "@chronik-effect/client/admin/Permitted.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import { type Connect, connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { openNode } from "../support/OpenNode.ts"

/** Asks for a permission three times, and returns the number of private calls that the proxy has seen. */
async function privateCallsThrough(closesOn: (call: number) => boolean): Promise<number> {
  await using node = await openNode({ "authorizer.class.name": "standard" })
  let calls = 0
  const connect: Connect = (options, handlers) =>
    Effect.map(connectSocket(options, handlers), (socket) => ({
      ...socket,
      write: (parts) =>
        privateApis.has(Buffer.concat(parts).readInt16BE(4)) && closesOn(++calls)
          ? handlers.closed("the proxy closed it")
          : socket.write(parts)
    }))
  await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: `127.0.0.1:${node.port}`, connect })
    for (let times = 0; times < 3; times++) expect(yield* isPermitted(client, Operation.ALTER)).toBe(false)
  }).pipe(Effect.scoped, Effect.runPromise)
  return calls
}

it("uses Kafka's requests after a proxy has rejected the first private call", async () => {
  expect(await privateCallsThrough(() => true)).toBe(1)
})

it("keeps the private calls after a lost connection if one has had a response", async () => {
  expect(await privateCallsThrough((call) => call === 2)).toBe(4)
})

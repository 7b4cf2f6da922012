import { once } from "node:events"
import { connect } from "node:net"
import { Effect, Exit, Scope } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { listen, type NetSocket } from "../../src/io/net/Net.ts"
import { Output } from "../../src/network/Output.ts"
import type { TrafficStats } from "../../src/network/Traffic.ts"

/** More than the kernel accepts for a client that is not reading. */
const STUCK_BYTES = 32 * 1024 * 1024
const LEASED_BYTES = 100_000

it("keeps a response's leases until it is sent, although an earlier response without leases drains first", async () => {
  const scope = Scope.makeUnsafe()
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)))
  const listening = await Effect.runPromise(Scope.provide(listen({ host: "127.0.0.1", port: 0 }), scope))
  const client = connect(listening.port, "127.0.0.1")
  onTestFinished(() => void client.destroy())
  const socket = await new Promise<NetSocket>((resolve) => listening.accept(resolve, expect.unreachable))
  socket.start({ target: () => new Uint8Array(1), onRead: () => true, onEnd: () => {}, onClose: () => {} })
  const output: Output = new Output(socket, { outputBytes: 0, bytesOut: 0 } as TrafficStats, () => {
    output.flush()
    socket.endWriting()
  })
  const records = new Uint8Array(LEASED_BYTES).fill(1)
  let releases = 0
  const reuse = () => {
    releases++
    records.fill(2)
  }

  output.stage([new Uint8Array(STUCK_BYTES)], undefined)
  output.flush()
  expect(output.isStuck).toBe(true)
  output.stage([records], [{ release: reuse }])
  const chunks: Array<Buffer> = []
  await once(
    client.on("data", (chunk: Buffer) => chunks.push(chunk)),
    "end"
  )

  expect(Buffer.concat(chunks).subarray(STUCK_BYTES).equals(Buffer.alloc(LEASED_BYTES, 1))).toBe(true)
  expect(releases).toBe(1)
})

it("writes the new bytes if a response has the size of the one before the buffer grew", () => {
  const written: Array<Array<number>> = []
  const socket: Partial<NetSocket> = {
    unsentBytes: 0,
    write: (bytes) => void written.push([...bytes]),
    writeAll: () => {}
  }
  const output = new Output(socket as NetSocket, { outputBytes: 0, bytesOut: 0 } as TrafficStats, () => {})
  const large = [new Uint8Array(5_000), new Uint8Array(LEASED_BYTES)]
  for (const parts of [[Uint8Array.of(1)], large, [Uint8Array.of(2)], [Uint8Array.of(3, 4)]]) {
    output.stage(parts, undefined)
    output.flush()
  }
  expect(written).toEqual([[1], [2], [3, 4]])
})

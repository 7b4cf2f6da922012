import { type AddressInfo, createServer } from "node:net"
import { Effect } from "effect"
import { afterEach, expect, it, vi } from "vitest"
import { NameCache, type Resolve } from "../../src/net/NameCache.ts"
import { connectSocket } from "../../src/net/NetClient.ts"

const at = (address: string) => [{ address, family: 4 }]
const failure = (code: string) => Object.assign(new Error(code), { code })

/** A name server that responds when the test triggers it. */
const slowServer = () => {
  const pending: Array<Parameters<Resolve>[1]> = []
  const names = new NameCache((_, done) => void pending.push(done))
  const results: Array<string | undefined> = []
  const attempt = () => names.lookup("node2", (error, found) => results.push(error?.code ?? found[0]?.address))
  return { pending, results, attempt }
}

afterEach(() => void vi.useRealTimers())

it("uses the last address while the name server is slow, and keeps the late result", () => {
  vi.useFakeTimers()
  const { pending, results, attempt } = slowServer()
  attempt()
  vi.advanceTimersByTime(5_000)
  expect(results).toEqual([])
  pending.pop()!(null, at("127.0.0.2"))
  for (const _ of [1, 2]) {
    attempt()
    vi.advanceTimersByTime(1_000)
  }
  expect(pending).toHaveLength(1)
  pending.pop()!(null, at("127.0.0.3"))
  attempt()
  vi.advanceTimersByTime(1_000)
  expect(results).toEqual(["127.0.0.2", "127.0.0.2", "127.0.0.2", "127.0.0.3"])
})

it("keeps the address through an outage of the name server, but not after the name is deleted", () => {
  const { pending, results, attempt } = slowServer()
  for (const error of [null, failure("EAI_AGAIN"), failure("ENOTFOUND"), failure("EAI_AGAIN")]) {
    attempt()
    pending.pop()!(error, error === null ? at("127.0.0.2") : [])
  }
  expect(results).toEqual(["127.0.0.2", "127.0.0.2", "ENOTFOUND", "EAI_AGAIN"])
})

it("does not count the lookup against the connect timeout", async () => {
  const server = createServer((socket) => socket.destroy())
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve))
  const { port } = server.address() as AddressInfo
  // Timers fire in order: a timeout that started before the lookup would come first.
  const names = new NameCache((_, done) => void setTimeout(done, 50, failure("ENOTFOUND"), []))
  const handlers = { data: () => {}, closed: () => {} }
  const failed = connectSocket({ host: "node2.test", port, timeoutMs: 1, names }, handlers)
  expect((await Effect.runPromise(Effect.flip(failed))).code).toBe("ENOTFOUND")
  const found = new NameCache((_, done) => void setImmediate(done, null, at("127.0.0.1")))
  const connected = connectSocket({ host: "node2.test", port, timeoutMs: 60_000, names: found }, handlers)
  const socket = await Effect.runPromise(connected)
  socket.close()
  server.close()
})

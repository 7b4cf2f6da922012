/** Both ends of forwarding, joined without a socket. The tests decide when the leader responds. */
import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/client/io/NetClient.ts"
import { acceptTunnel, makeForward, NEW_TUNNELS_MAX } from "@chronik-effect/server/registry/Forwarding.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { until } from "../storage/SimulatedNode.ts"

type Accept = (handlers: ClientSocketHandlers) => ClientSocket

/** An older release responds to the first call of a tunnel, without an id, and ignores any other. */
const older =
  (accept: Accept): Accept =>
  (handlers) => {
    const socket = accept(handlers)
    let calls = 0
    const withoutId = (bytes: Uint8Array) => Buffer.from(Buffer.from(bytes).toString().replace('"id":', '"unknown":'))
    return { ...socket, write: (parts) => void (calls++ === 0 && socket.write(parts.map(withoutId))) }
  }

const setUp = (release = (accept: Accept) => accept) => {
  const held = new Map<string, () => void>()
  const tunnels: Array<{ node: number; isOpen: boolean; handlers: ClientSocketHandlers }> = []
  const accept = acceptTunnel(
    ({ url }) =>
      Effect.callback((resume) => {
        const respond = () => resume(Effect.succeed({ status: 200, body: url }))
        if (url.startsWith("held")) held.set(url, respond)
        else setImmediate(respond)
        return Effect.sync(() => held.delete(url))
      }),
    Effect.runFork
  )
  const forward = makeForward({
    open: (node, _, handlers) =>
      Effect.sync(() => {
        const [socket, tunnel] = [release(accept)(handlers), { node, isOpen: true, handlers }]
        tunnels.push(tunnel)
        const close = () => {
          tunnel.isOpen = false
          socket.close()
        }
        return { ...socket, close }
      })
  })
  const send = (url: string, node = 1) =>
    Effect.match(forward(node, { method: "POST", url }), { onSuccess: ({ body }) => body, onFailure: (error) => error })
  const begin = (url: string) => Effect.forkChild(send(url), { startImmediately: true })
  return { held, tunnels, send, begin }
}

it.effect.each([
  ["this release", undefined, NEW_TUNNELS_MAX],
  ["an older release", older, 50]
] as const)("each write of a burst gets its own response from %s", ([, release, opened]) =>
  Effect.gen(function* () {
    const { tunnels, begin } = setUp(release)
    const urls = Array.from({ length: 50 }, (_, i) => `/${i}`)
    expect(yield* Fiber.joinAll(yield* Effect.forEach(urls, begin))).toEqual(urls)
    expect(tunnels.map(({ isOpen }) => isOpen)).toEqual(Array(opened).fill(false))
  })
)

it.effect("writes that share a tunnel end on their own, or fail together if it closes", () =>
  Effect.gen(function* () {
    const { held, tunnels, send, begin } = setUp()
    yield* begin("held open")
    yield* send("first")
    const [a, b, c] = yield* Effect.forEach(["held a", "held b", "held c"], begin)
    yield* until("the leader has all writes", () => held.size === 4)
    yield* Fiber.interrupt(a!)
    yield* until("the write is withdrawn", () => !held.has("held a"))
    held.get("held c")!()
    expect([yield* Fiber.join(c!), yield* send("elsewhere", 2)]).toEqual(["held c", "elsewhere"])
    tunnels[1]!.handlers.closed("reset")
    expect(yield* Fiber.join(b!)).toMatchObject({ isUnchanged: false, reason: "node 1 did not respond: reset" })
    expect(yield* send("later")).toBe("later")
    expect(tunnels.map(({ node }) => node)).toEqual([1, 1, 2, 1])
  })
)

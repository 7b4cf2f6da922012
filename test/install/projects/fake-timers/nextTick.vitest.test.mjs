import { startBroker } from "chronik-effect/testing"
import { expect, test, vi } from "vitest"

test("a faked nextTick stops Node's sockets, so the start fails instead of hanging", async () => {
  vi.useFakeTimers({ toFake: ["nextTick"] })
  const started = startBroker()
  vi.useRealTimers()
  await expect(started).rejects.toThrow('Remove "nextTick" from toFake.')
})

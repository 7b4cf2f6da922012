/** Counts the requests that the project's own clients send from this thread. */
import { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { vi } from "vitest"

/** Every request that expects a response takes one correlation id. */
export async function countRequests(work: () => Promise<unknown>): Promise<number> {
  using spy = vi.spyOn(Connection.prototype, "allocateCorrelationId")
  await work()
  return spy.mock.calls.length
}

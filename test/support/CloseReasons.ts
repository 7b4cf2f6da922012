/** A client only sees that its connection is closed, which a timeout also causes. The reason is in the broker. */
import { Connection } from "@chronik-effect/server/network/Connection.ts"
import { vi } from "vitest"
import { IN_TIME } from "./Time.ts"

/** Returns the reasons, one per line, for which the brokers of this process close connections during `action`. */
export const closeReasons = async (action: () => PromiseLike<unknown>): Promise<string> => {
  // The log itself has a rate limit.
  const log = vi.spyOn(Connection.prototype as unknown as { log(kind: string, reason: string): void }, "log")
  try {
    await action()
    await vi.waitUntil(() => log.mock.calls.length > 0, IN_TIME)
    return log.mock.calls.map(([, reason]) => reason).join("\n")
  } finally {
    log.mockRestore()
  }
}

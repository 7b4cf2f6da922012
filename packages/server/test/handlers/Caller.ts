/** The caller for tests that invoke handlers without a listener. */
import { anonymous, type Principal } from "@chronik-effect/core/security/Principal.ts"
import type { RequestContext } from "../../src/handlers/request/Handler.ts"

export const callerOf = (
  apiVersion: number,
  clientId: string | null = "test",
  principal: Principal = anonymous
): RequestContext => ({
  apiVersion,
  clientId,
  clientHost: "/127.0.0.1",
  connectionId: 1,
  principal,
  host: "127.0.0.1",
  listener: "PLAINTEXT"
})

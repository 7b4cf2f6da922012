/**
 * The interface between the network layer and SASL authentication.
 *
 * On a SASL listener, a connection's requests go to the function that `accept` returns. That function handles the SASL
 * requests, and passes other requests on once the client has authenticated. Until then the connection has a small frame
 * limit and a deadline (`PendingLogins`).
 */
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { Context, type Effect, Layer } from "effect"
import type { Connection, Request } from "./RequestHandler.ts"

export interface AuthenticatingConnection extends Connection {
  /** Marks the connection as authenticated and lifts the limits for unauthenticated clients. */
  readonly markAuthenticated: (principal: Principal) => void
  /**
   * Whether frames are raw SASL tokens without a Kafka header. They are delivered as SaslAuthenticate requests with
   * version -1.
   */
  bareTokens: boolean
  /** Called once, when the connection has closed. */
  onClosed: (() => void) | undefined
}

/** What an HTTP client sends in its `Authorization` header. */
export type Credentials = { readonly user: string; readonly password: string } | { readonly token: string }

export interface Identity {
  readonly principal: Principal
  /** When the credential expires, in Unix milliseconds. The client must re-authenticate before then. */
  readonly expiresMs?: number | undefined
  /**
   * Whether the credential is still valid. Once the user is removed or has a new password, the connection is closed.
   */
  readonly isValid: () => boolean
}

export interface Authenticator {
  /** Checks credentials as the listener would. `message` is for the client, and `reason` for the log. */
  readonly logIn: (
    listener: string,
    credentials: Credentials
  ) => Effect.Effect<Identity, { readonly message: string; readonly reason: string }>
  /** Returns the request handler for a new connection. `warn` logs a warning, with rate limiting. */
  readonly accept: (
    connection: AuthenticatingConnection,
    next: (request: Request) => void,
    warn: (kind: string, message: string) => void
  ) => (request: Request) => void
}

/** The node's authenticator. Without one, SASL listeners reject every client. */
export class CurrentAuthenticator extends Context.Service<CurrentAuthenticator, Authenticator | undefined>()(
  "chronik/network/Authenticator"
) {
  static readonly layerOff: Layer.Layer<CurrentAuthenticator> = Layer.succeed(CurrentAuthenticator, undefined)
}

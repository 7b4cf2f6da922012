/**
 * Authenticates a user at the admin port. Passwords and tokens are those of one SASL listener: the schema registry's, or
 * else the first. Client certificates are those of the first listener with TLS.
 */

import { clientAuthOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import type { AdminReason } from "@chronik-effect/core/model/AdminReason.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { NODE } from "@chronik-effect/core/security/Principal.ts"
import { subjectOf } from "@chronik-effect/core/security/Subject.ts"
import { Effect } from "effect"
import type { HttpServerRequest } from "effect/http/HttpServerRequest"
import { type ListenerSetting, usesSasl, usesTls } from "../../config/Listeners.ts"
import { NodeConfig, type NodeConfigShape } from "../../config/NodeConfig.ts"
import { clientCertificateOf, clientHostOf, isEncrypted } from "../../io/http/HttpServer.ts"
import { AdminPort, isLoopback } from "../../network/AdminPort.ts"
import { type Credentials, CurrentAuthenticator, type Identity } from "../../network/Authenticator.ts"
import { credentialsOf, makeLoginWarning } from "../../security/HttpLogin.ts"
import { type Fault, fault } from "./Responses.ts"

export interface AdminUser extends Requester, Identity {}

const JWT = /^[\w-]+\.[\w-]+\.[\w-]*$/

const reject = (reason: AdminReason, message: string): Effect.Effect<never, Fault> =>
  Effect.fail(fault(401, "Unauthorized", message, reason))

const NOT_OFFERED: AdminReason = { _tag: "login-not-offered" }

export const saslListenerOf = ({ listeners, broker }: NodeConfigShape): ListenerSetting | undefined => {
  const withSasl = listeners.filter(({ protocol }) => usesSasl(protocol))
  return (
    withSasl.find(({ name }) => name === broker.text("schema.registry.listener.name")?.toUpperCase()) ?? withSasl[0]
  )
}

/** Returns what a request offers to identify a user. A bearer token that is no JWT is meant as a key. */
export const claimOf = (request: HttpServerRequest): Credentials | { readonly certificate: Uint8Array } | undefined => {
  const { authorization } = request.headers
  if (authorization === undefined) {
    const certificate = clientCertificateOf(request)
    return certificate && { certificate }
  }
  const credentials = credentialsOf(authorization)
  return credentials !== undefined && "token" in credentials && !JWT.test(credentials.token) ? undefined : credentials
}

type LogIn = (
  request: HttpServerRequest,
  claim: NonNullable<ReturnType<typeof claimOf>>
) => Effect.Effect<AdminUser, Fault, NodeConfig | AdminPort | CurrentAuthenticator>

export const makeLogIn = (): LogIn => {
  const warn = makeLoginWarning("admin port")
  let hasWarnedOfPlainHttp = false
  return Effect.fnUntraced(function* (request, claim) {
    const config = yield* NodeConfig
    const host = clientHostOf(request)
    const withTls = config.listeners.find(({ protocol }) => usesTls(protocol))
    if ("certificate" in claim) {
      const subject = withTls?.protocol === "SSL" ? subjectOf(claim.certificate) : undefined
      const principal = subject === undefined ? undefined : (yield* AdminPort).certificates?.principalOf(subject)
      if (principal !== undefined) return { principal, host, isValid: () => true }
      return yield* reject(
        NOT_OFFERED,
        "The client certificate identifies no user. Send a user's password, or the admin key."
      )
    }
    const [listener, authenticator] = [saslListenerOf(config), yield* CurrentAuthenticator]
    if (listener === undefined || authenticator === undefined) {
      return yield* reject(
        NOT_OFFERED,
        "This node has no listener with SASL, so it accepts no users and requires its admin key."
      )
    }
    const hasCertificate = listener === withTls && clientCertificateOf(request) !== undefined
    if (clientAuthOf(config.broker, listener) === "required" && !hasCertificate) {
      return yield* reject(
        { _tag: "certificate-required" },
        `The users of the listener ${listener.name} also need a client certificate.`
      )
    }
    const rejected: AdminReason = { _tag: "token" in claim ? "token-rejected" : "password-rejected" }
    const identity = yield* Effect.catch(authenticator.logIn(listener.name, claim), ({ message, reason }) =>
      Effect.andThen(warn(host, reason), reject(rejected, message))
    )
    if (identity.principal.type === NODE)
      return yield* reject(rejected, "A node's login does not work at the admin port.")
    if (!hasWarnedOfPlainHttp && !isLoopback(host) && !isEncrypted(request)) {
      hasWarnedOfPlainHttp = true
      yield* Effect.logWarning(
        `A user's credentials reached the admin port from ${host} over plain HTTP, so the network can read them. ` +
          "Use https://, which the port serves if the node has a TLS certificate. This warning is not repeated."
      )
    }
    return { ...identity, host }
  })
}

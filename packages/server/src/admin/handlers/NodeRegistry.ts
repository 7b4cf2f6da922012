/** The registry that a node's admin API and test kit use: the built-in one, or else the one at `schema.registry.url`. */

import { basicAuthorization, httpTransport, parseRegistryUrls } from "@chronik-effect/client/registry/HttpTransport.ts"
import { type RegistryTransport, RegistryUnreachable } from "@chronik-effect/client/registry/RegistryTransport.ts"
import * as Effect from "effect/Effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { RegistryPort } from "../../network/RegistryPort.ts"

export interface NodeRegistry {
  readonly kind: "built-in" | "external"
  readonly transport: RegistryTransport
}

const invalidUrl: RegistryTransport = () =>
  Effect.fail(
    new RegistryUnreachable({ message: "The broker config schema.registry.url is not an HTTP or HTTPS URL." })
  )

/** Reads only the static configs, so that no client can redirect the node's requests and credentials. */
export const nodeRegistry: Effect.Effect<NodeRegistry | undefined, never, NodeConfig | RegistryPort> = Effect.gen(
  function* () {
    const builtIn = (yield* RegistryPort)?.respond
    if (builtIn !== undefined) return { kind: "built-in", transport: builtIn }
    const { broker } = yield* NodeConfig
    const text = broker.text("schema.registry.url")
    if (!text) return undefined
    const urls = parseRegistryUrls(text)
    const userInfo = broker.text("schema.registry.basic.auth.user.info")
    const authorization = userInfo ? basicAuthorization(userInfo) : undefined
    return { kind: "external", transport: urls === undefined ? invalidUrl : httpTransport(urls, { authorization }) }
  }
)

/** Turns the start of a node into what a caller in the same process sees. */

import { brokerClient } from "@chronik-effect/admin/transport/BrokerClient.ts"
import { noteBrokerWithoutPort } from "@chronik-effect/admin/transport/BrokerWithoutPort.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { explainStart } from "@chronik-effect/server/config/StartErrors.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import type { EmbeddedBroker } from "./EmbeddedBroker.ts"

/** Replaces the error of a failed start with one that says what is wrong and what to do. */
export const explained = <A>(start: Promise<A>, values: NodeConfigValues): Promise<A> =>
  start.catch((error: unknown) => {
    const message = explainStart(error, values)
    throw message === undefined ? error : new Error(message, { cause: error })
  })

const LISTENERS = 'the config "listeners"'

const optionsByFlag = ({ broker }: NodeConfigValues): Readonly<Record<string, string>> => ({
  "--kafka-port": broker.has("listeners") ? LISTENERS : "the port option",
  "--admin-port": "the adminPort option",
  "--schema-registry-port": 'the config "schema.registry.port"',
  "--host": broker.has("listeners") ? LISTENERS : "the host option",
  "--data-dir": "the dataDir option",
  "--listener": broker.has("listeners") ? LISTENERS : "the host and port options",
  "--tls-cert": 'the config "ssl.keystore.location"'
})

/** Makes the error of a failed start name options instead of `serve`'s flags. Flags inside a command stay. */
export const inOptionTerms = <A>(start: Promise<A>, values: NodeConfigValues): Promise<A> =>
  start.catch((error: unknown) => {
    if (error instanceof Error) {
      const named = error.message.replace(/(?<= with | by )--[a-z-]+/g, (flag) => optionsByFlag(values)[flag] ?? flag)
      if (named !== error.message) throw new Error(named, { cause: error.cause })
    }
    throw error
  })

export function embeddedBrokerOf(node: RunningNode): EmbeddedBroker {
  if (node.report.admin === undefined) noteBrokerWithoutPort()
  const link = { name: node.bootstrap, exchange: node.callAdmin }
  let closing = false
  const close = () => {
    closing = true
    return node.close()
  }
  return {
    host: node.host,
    port: node.port,
    bootstrap: node.bootstrap,
    listeners: node.report.listeners.map(({ name, advertised }) => ({
      name,
      bootstrap: `${advertised.host.includes(":") ? `[${advertised.host}]` : advertised.host}:${advertised.port}`
    })),
    admin: node.report.admin === undefined ? undefined : `${node.report.admin.host}:${node.report.admin.port}`,
    schemaRegistryUrl: node.report.schemaRegistryUrl,
    adminClient: brokerClient(link, async () => {
      const { makePromised } = await import("@chronik-effect/admin/client/Promised.ts")
      const { inProcess } = await import("@chronik-effect/admin/transport/InProcess.ts")
      return makePromised(inProcess(link))
    }),
    readyMs: node.report.readyMs,
    failed: new Promise((fail) => {
      // Ignore a failure that is reported after `close` was called.
      void node.failed.then((reason) => closing || fail(reason))
    }),
    close,
    [Symbol.asyncDispose]: close
  }
}

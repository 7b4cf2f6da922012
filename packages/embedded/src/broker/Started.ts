/** Turns the start of a node into what a caller in the same process sees. */

import { brokerClient } from "@chronik-effect/admin/transport/BrokerClient.ts"
import { noteBrokerWithoutPort } from "@chronik-effect/admin/transport/BrokerWithoutPort.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { explainStart, type SettingNames } from "@chronik-effect/server/config/StartErrors.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import type { EmbeddedBroker } from "./EmbeddedBroker.ts"

const LISTENERS = 'the config "listeners"'

function optionNames({ broker }: NodeConfigValues): SettingNames {
  const names = {
    adminPort: "the adminPort option",
    registryPort: 'the config "schema.registry.port"',
    dataDir: "the dataDir option"
  }
  return broker.has("listeners")
    ? { ...names, host: LISTENERS, kafkaPort: LISTENERS, listener: LISTENERS }
    : { ...names, host: "the host option", kafkaPort: "the port option", listener: "the host and port options" }
}

/** Replaces the error of a failed start with one that says what is wrong and what to do. By default, it names options. */
export const explained = <A>(
  start: Promise<A>,
  values: NodeConfigValues,
  names: SettingNames = optionNames(values)
): Promise<A> =>
  start.catch((error: unknown) => {
    const message = explainStart(error, values, names)
    throw message === undefined ? error : new Error(message, { cause: error })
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

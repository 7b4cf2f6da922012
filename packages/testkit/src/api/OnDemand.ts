/** The functions of the kit that load their code on first use. */

import { checkArgument, fields, satisfying, text } from "@chronik-effect/core/base/Arguments.ts"
import { withCallerStack } from "./Calls.ts"
import type { Cluster, ClusterOptions } from "./Cluster.ts"
import type { ConnectOptions, RemoteBroker } from "./Remote.ts"

/** Starts a cluster, and resolves when all of its nodes accept clients. */
export const startCluster: (options?: ClusterOptions) => Promise<Cluster> = withCallerStack(async (options = {}) => {
  return (await import("./ClusterStart.ts")).start(options)
})

const ADDRESS = satisfying(
  'the address of an admin port, such as broker.admin or "127.0.0.1:9094"',
  (value) => typeof value === "string" && /^https?:\/\/\S+$|^\S+:\d+$/.test(value)
)

/**
 * Connects to the admin port of `serve --testing`, or of `startBroker({ adminPort: 0, remoteControl: true })`. Rejects
 * if `address` is undefined, so that you can pass an environment variable.
 */
export const connectBroker: (address: string | undefined, options?: ConnectOptions) => Promise<RemoteBroker> =
  withCallerStack(async (address, options = {}) => {
    checkArgument("connectBroker()", "address", address, ADDRESS)
    checkArgument("connectBroker()", "options", options, fields({ key: text }))
    return (await import("./RemoteClient.ts")).connect({ address, key: options.key })
  })

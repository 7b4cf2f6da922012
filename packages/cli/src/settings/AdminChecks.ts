/** Combines and validates the settings of the admin port. */

import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import { DEFAULT_ADMIN } from "@chronik-effect/server/config/NodeDefaults.ts"
import type { AdminSetting, NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import * as Result from "effect/Result"
import type { Draft } from "./Draft.ts"

type AdminDraft = Pick<Draft, "adminHost" | "adminPort" | "adminKeyFile" | "metricsKeyFile">

/** Returns undefined if no admin setting is given, so that the node uses its default. */
export function adminOf(
  draft: AdminDraft,
  readKey: (path: string, what: string) => string
): AdminSetting | "off" | undefined {
  const { adminHost: host = DEFAULT_ADMIN.host, adminPort, adminKeyFile, metricsKeyFile } = draft
  if (adminPort === "off" && metricsKeyFile !== undefined)
    throw usage("--metrics-key-file needs the admin port, which serves /metrics. Remove it, or --admin-port off.")
  if (adminPort === "off") return adminPort
  if ((draft.adminHost ?? adminPort ?? adminKeyFile ?? metricsKeyFile) === undefined) return undefined
  const port = adminPort ?? DEFAULT_ADMIN.port
  const keyIn = (path: string | undefined, what: string): Uint8Array | undefined =>
    path === undefined ? undefined : keyOf(readKey(path, what), path, what)
  const [key, metricsKey] = [keyIn(adminKeyFile, "admin key"), keyIn(metricsKeyFile, "metrics key")]
  if (key !== undefined && metricsKey !== undefined && Buffer.compare(key, metricsKey) === 0) {
    throw usage(
      `The metrics key in ${metricsKeyFile} is the admin key, so it could change the broker. Use another key.`
    )
  }
  return { host, port, exactly: adminPort !== undefined, ...(key && { key }), ...(metricsKey && { metricsKey }) }
}

/**
 * Moves the default admin port to a free port if a listener uses the same port. Kafka configurations often give 9094 to
 * a listener.
 */
export function avoidListenerPorts(values: NodeConfigValues): Pick<NodeConfigValues, "admin"> {
  const { admin = DEFAULT_ADMIN } = values
  if (admin === "off" || admin.exactly) return {}
  const listeners = Result.getOrElse(listenersOf(values, values.broker), () => [])
  const isTaken = values.peerPort === admin.port || listeners.some(({ port }) => port === admin.port)
  return isTaken ? { admin: { ...admin, port: 0 } } : {}
}

/** Validates a key, which must be usable in an HTTP header. */
export function keyOf(text: string, path: string, what = "admin key"): Uint8Array {
  const key = text.trim()
  if (!/^[\x21-\x7e]+$/.test(key)) {
    throw usage(`The ${what} in ${path} must be one line of printable ASCII characters without spaces.`)
  }
  return new TextEncoder().encode(key)
}

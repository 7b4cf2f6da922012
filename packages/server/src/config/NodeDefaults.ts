/**
 * The default settings of a node. They are separate from `NodeConfig`, so that a command that starts no node loads none
 * of the node's layers.
 */
import type { AdminSetting, NodeConfigValues } from "./NodeSettings.ts"

/** The default admin port of `serve`. */
export const DEFAULT_ADMIN: AdminSetting = { host: "127.0.0.1", port: 9094, exactly: false }

export const defaultNodeConfig: NodeConfigValues = {
  nodeId: 1,
  dataDir: "./chronik-data",
  host: "127.0.0.1",
  kafkaPort: 9092,
  durability: "durable",
  logFormat: "pretty",
  logLevel: "info",
  broker: new Map()
}

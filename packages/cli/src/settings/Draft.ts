/** The types of a setting, and of the draft into which all settings are read. */
import type { NodeConfigValues, RestoreSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import type { Flag } from "../args/Command.ts"

/** A node's settings while they are being read. It has only the values that a source has set. */
export type Draft = {
  -readonly [Key in Exclude<keyof NodeConfigValues, "broker" | "admin" | "restore">]?: NodeConfigValues[Key]
} & {
  /** Broker configs, by Kafka's names. */
  readonly broker: Map<string, string>
  /** The paths of secret files. The files are read after all sources have been combined. */
  clusterSecretFile?: string
  previousClusterSecretFile?: string
  adminHost?: string
  adminPort?: number | "off"
  adminKeyFile?: string
  metricsKeyFile?: string
  restore?: Partial<RestoreSetting>
}

export interface Setting extends Flag {
  /** Parses the text into the draft. `where` names the source (`--kafka-port`) in error messages. */
  readonly read: (text: string, where: string, draft: Draft) => void
  /** Returns the value as `config print` shows it. */
  readonly show: (values: NodeConfigValues) => string
}

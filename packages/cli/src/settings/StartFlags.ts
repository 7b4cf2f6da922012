/** The flags that an error of a failed start names. */
import type { SettingNames } from "@chronik-effect/server/config/StartErrors.ts"

export const START_FLAGS: SettingNames = {
  host: "--host",
  kafkaPort: "--kafka-port",
  listener: "--listener",
  adminHost: "--admin-host",
  adminPort: "--admin-port",
  peerPort: "--peer-port",
  registryPort: "--schema-registry-port",
  dataDir: "--data-dir",
  certificate: "--tls-cert"
}

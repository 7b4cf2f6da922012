/** Flags shared by the commands that connect to a cluster. */
import type { Argument, Flag } from "../args/Command.ts"

export const JSON_OUTPUT: Flag = { name: "json", doc: "Print JSON" }

export const USER: Flag = {
  name: "user",
  value: "NAME",
  doc: "Authenticate as this SASL user. Prompts for the password unless --password-file is given",
  variable: "CHRONIK_USER",
  connection: true
}

export const PASSWORD_FILE: Flag = {
  name: "password-file",
  value: "FILE",
  doc: "File that contains the password of --user",
  variable: "CHRONIK_PASSWORD_FILE",
  connection: true
}

export const TOKEN_FLAGS: ReadonlyArray<Flag> = [
  {
    name: "token-file",
    value: "FILE",
    doc: "Authenticate with the OAUTHBEARER token in this file",
    variable: "CHRONIK_TOKEN_FILE",
    connection: true
  },
  {
    name: "token-command",
    value: "COMMAND",
    doc: "Authenticate with the OAUTHBEARER token that this shell command prints",
    variable: "CHRONIK_TOKEN_COMMAND",
    connection: true
  }
]

/** The connection flags: the cluster's address, credentials, TLS and the timeout. */
export const CLUSTER: ReadonlyArray<Flag> = [
  {
    name: "bootstrap-server",
    alias: "b",
    value: "HOST:PORT",
    doc: "Brokers to connect to, separated by commas",
    fallback: "127.0.0.1:9092",
    variable: "CHRONIK_BOOTSTRAP_SERVER",
    connection: true
  },
  USER,
  PASSWORD_FILE,
  ...TOKEN_FLAGS,
  {
    name: "tls-ca",
    value: "FILE",
    doc: 'Connect with TLS and trust the CAs in this PEM file. Pass "system" to trust Node\'s default CAs',
    variable: "CHRONIK_TLS_CA",
    connection: true
  },
  {
    name: "client-cert",
    value: "FILE",
    doc: "PEM file with a client certificate and its key, unless --command-config has one. The key of NAME.crt may be in NAME.key",
    variable: "CHRONIK_CLIENT_CERT",
    connection: true
  },
  {
    name: "sasl-mechanisms",
    value: "LIST",
    doc: "Send the password with the first of these mechanisms that the broker offers, unless --command-config names one",
    fallback: "SCRAM-SHA-256,SCRAM-SHA-512",
    variable: "CHRONIK_SASL_MECHANISMS",
    connection: true
  },
  {
    name: "command-config",
    value: "FILE",
    doc: "Kafka client properties file with SASL and TLS settings",
    variable: "CHRONIK_COMMAND_CONFIG",
    connection: true
  },
  {
    name: "timeout",
    value: "DURATION",
    doc: "How long to wait for the cluster to respond. A number means seconds",
    fallback: "30s",
    connection: true
  }
]

export const YES: Flag = { name: "yes", doc: "Make the change even if it looks like a mistake" }

export const ADMIN: ReadonlyArray<Flag> = [
  JSON_OUTPUT,
  {
    name: "bootstrap-server",
    alias: "b",
    value: "HOST:PORT",
    doc: "Brokers to ask for the address of an admin port, separated by commas",
    variable: "CHRONIK_BOOTSTRAP_SERVER",
    connection: true
  },
  {
    name: "admin",
    value: "HOST:PORT",
    doc: "Address of a node's admin port",
    fallback: '127.0.0.1:9094, or a node of the running "cluster dev"',
    variable: "CHRONIK_ADMIN",
    connection: true
  },
  {
    name: "admin-key-file",
    value: "FILE",
    doc: "File with the admin key, if the node requires one",
    variable: "CHRONIK_ADMIN_KEY_FILE",
    connection: true
  },
  {
    ...USER,
    doc: "Authenticate as this user, whose ACLs then apply, instead of using the admin key"
  },
  PASSWORD_FILE,
  ...TOKEN_FLAGS,
  {
    name: "tls-ca",
    value: "FILE",
    doc: "PEM file with the CAs to trust. With -b, use TLS on both ports. With --admin, the address must start with https://",
    variable: "CHRONIK_TLS_CA",
    connection: true
  },
  ...CLUSTER.filter(({ name }) => ["client-cert", "sasl-mechanisms", "command-config"].includes(name))
]

export const REGISTRY: ReadonlyArray<Flag> = [
  {
    name: "schema-registry-url",
    value: "URL",
    doc: "Schema registry to use. Separate several URLs with commas",
    fallback: "the broker's registry",
    variable: "CHRONIK_SCHEMA_REGISTRY_URL",
    connection: true
  },
  {
    name: "schema-registry-user",
    value: "NAME",
    doc: "Authenticate to the registry as this user. The value may also be NAME:PASSWORD",
    variable: "CHRONIK_SCHEMA_REGISTRY_USER",
    connection: true
  },
  {
    name: "schema-registry-password-file",
    value: "FILE",
    doc: "File that contains the password of --schema-registry-user",
    variable: "CHRONIK_SCHEMA_REGISTRY_PASSWORD_FILE",
    connection: true
  },
  {
    name: "schema-registry-token-file",
    value: "FILE",
    doc: "File that contains a bearer token for the registry",
    variable: "CHRONIK_SCHEMA_REGISTRY_TOKEN_FILE",
    connection: true
  }
]

export const TOPIC: Argument = { name: "topic", doc: "Topic name" }

export const ANY_CLUSTER = "These commands work with any Kafka-compatible cluster."

const encodingFlags = (name: string, parts: string): ReadonlyArray<Flag> => [
  { name, value: "SUBJECT", doc: `Read ${parts} as JSON, and encode them with this subject's schema` },
  { name: `${name}-version`, value: "N", doc: `Version of --${name}`, fallback: "latest" },
  { name: `${name}-message`, value: "NAME", doc: `Protobuf message of --${name}`, fallback: "the first message" }
]

/** The flags of `produce` that choose schemas. */
export const ENCODING: ReadonlyArray<Flag> = [
  ...encodingFlags("schema", "values"),
  ...encodingFlags("key-schema", "keys")
]

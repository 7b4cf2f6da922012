/** Broker configs for authorization, audit logging and delegation tokens. */
import { Result } from "effect"
import { parsePrincipal } from "../security/Principal.ts"
import { type ConfigDefinition, define, KAFKA, OWN } from "./ConfigDefinition.ts"

/**
 * The valid authorizer names. "standard" is short for Kafka's class name, and the empty string disables authorization.
 */
const AUTHORIZERS: ReadonlyArray<string> = ["", "standard", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"]

const DAY_MS = 24 * 60 * 60 * 1000

export const SECURITY_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define(
    "authorizer.class.name",
    "string",
    "",
    `The authorizer. Set to "standard" to enforce ACLs as Kafka's StandardAuthorizer does. If empty, all clients ` +
      "can perform all operations.",
    { ...KAFKA, values: AUTHORIZERS }
  ),
  define(
    "super.users",
    "string",
    "",
    "The principals that can perform all operations regardless of ACLs, for example User:admin;User:other.",
    {
      ...OWN,
      check: (text) =>
        superUsersOf(text)
          .map(principalProblem)
          .find((problem) => problem !== undefined)
    }
  ),
  define(
    "allow.everyone.if.no.acl.found",
    "boolean",
    false,
    "Whether all users can access a resource that has no ACLs. Applies only if an authorizer is configured.",
    OWN
  ),
  define(
    "audit.log.enable",
    "boolean",
    null,
    "Whether to log changes and denied requests, with the user who made them. If unset, audit logging is " +
      "enabled when an authorizer is configured. The log level of serve does not turn it off.",
    OWN
  ),
  define(
    "delegation.token.secret.key",
    "password",
    null,
    "The key from which delegation token secrets are derived. It must be the same on all nodes. If unset, " +
      "delegation tokens are disabled.",
    KAFKA
  ),
  define(
    "delegation.token.max.lifetime.ms",
    "long",
    7 * DAY_MS,
    "The maximum lifetime of a delegation token, after which it cannot be renewed.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "delegation.token.expiry.time.ms",
    "long",
    DAY_MS,
    "How long a delegation token is valid before it must be renewed.",
    { ...KAFKA, min: 1 }
  ),
  define(
    "delegation.token.expiry.check.interval.ms",
    "long",
    DAY_MS / 24,
    "The longest time for which an expired delegation token is still listed.",
    { ...KAFKA, min: 1 }
  )
]

/** Parses `User:a;User:b`. The separator is a semicolon because names can contain commas. */
export const superUsersOf = (text: string): ReadonlyArray<string> =>
  text
    .split(";")
    .map((one) => one.trim())
    .filter((one) => one !== "")

const principalProblem = (text: string): string | undefined =>
  Result.match(parsePrincipal(text), { onFailure: (message) => message, onSuccess: () => undefined })

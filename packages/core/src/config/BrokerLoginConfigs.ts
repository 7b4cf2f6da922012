/** How clients log in, by Kafka's names. */
import { type ConfigDefinition, define } from "./ConfigDefinition.ts"

export const SASL_MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"] as const

export const LOGIN_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define(
    "sasl.enabled.mechanisms",
    "list",
    "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    "How clients may log in on listeners with SASL.",
    { values: SASL_MECHANISMS, mutability: "per-broker" }
  ),
  define(
    "sasl.jaas.config",
    "password",
    null,
    'Users for PLAIN that are not kept in the cluster, as Kafka has them: ... required user_alice="secret";',
    { mutability: "per-broker" }
  ),
  define(
    "sasl.server.max.receive.size",
    "int",
    524_288,
    "The largest request of a client that has not logged in yet, in bytes."
  ),
  define(
    "connections.max.reauth.ms",
    "long",
    0,
    "After this time a client has to log in again on the same connection; 0: a login holds as long as the connection."
  ),
  define(
    "connection.failed.authentication.delay.ms",
    "int",
    100,
    "How much later a login is refused than it failed: who guesses passwords waits for each.",
    { min: 0 }
  ),
  define(
    "sasl.oauthbearer.jwks.endpoint.url",
    "string",
    null,
    "Whose tokens OAUTHBEARER takes: a JSON Web Key Set at https:// or file:. Without it OAUTHBEARER is not offered."
  ),
  define(
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "long",
    3_600_000,
    "How long keys from an address are taken for the current ones."
  ),
  define("sasl.oauthbearer.expected.issuer", "string", null, "Who must have made a token (its claim iss)."),
  define(
    "sasl.oauthbearer.expected.audience",
    "list",
    "",
    "For whom a token must be (its claim aud): one of these. If empty, a token must have no audience."
  ),
  define("sasl.oauthbearer.sub.claim.name", "string", "sub", "The claim of a token that is the user's name."),
  define(
    "sasl.oauthbearer.clock.skew.seconds",
    "int",
    30,
    "By how much the clock of who made a token may differ from this node's."
  )
]

/** Broker configs for SASL authentication, under Kafka's names. */
import { type ConfigDefinition, define, KAFKA } from "./ConfigDefinition.ts"

const SASL_MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"] as const

export const SASL_CONFIGS: ReadonlyArray<ConfigDefinition> = [
  define(
    "sasl.enabled.mechanisms",
    "list",
    "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    "The SASL mechanisms that clients can use on SASL listeners.",
    { ...KAFKA, values: SASL_MECHANISMS, mutability: "per-broker" }
  ),
  define(
    "sasl.jaas.config",
    "password",
    null,
    "Static PLAIN users that are not stored in the cluster, in Kafka's JAAS format. Each user is an option of " +
      'PlainLoginModule, such as user_alice="secret".',
    { ...KAFKA, mutability: "per-broker" }
  ),
  define(
    "sasl.server.max.receive.size",
    "int",
    524_288,
    "The maximum size in bytes of a request from a client that has not yet authenticated.",
    KAFKA
  ),
  define(
    "connections.max.reauth.ms",
    "long",
    0,
    "How long a SASL session lasts before the client must re-authenticate on the same connection. With 0, it " +
      "lasts as long as the connection.",
    KAFKA
  ),
  define(
    "connection.failed.authentication.delay.ms",
    "int",
    100,
    "How long the broker delays its response to a failed authentication, to slow down password guessing.",
    { ...KAFKA, min: 0 }
  ),
  define(
    "sasl.oauthbearer.jwks.endpoint.url",
    "string",
    null,
    "The URL of the JSON Web Key Set that verifies OAUTHBEARER tokens. It can be an HTTPS URL or a file URL. If " +
      "unset, OAUTHBEARER is not offered.",
    KAFKA
  ),
  define(
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "long",
    3_600_000,
    "How long keys fetched from the JWKS endpoint are cached before they are refreshed.",
    KAFKA
  ),
  define("sasl.oauthbearer.expected.issuer", "string", null, "The required issuer of a token (the iss claim).", KAFKA),
  define(
    "sasl.oauthbearer.expected.audience",
    "list",
    "",
    "The accepted audiences. A token's aud claim must contain one of them.",
    KAFKA
  ),
  define(
    "sasl.oauthbearer.allow.unverified.audience",
    "boolean",
    "false",
    "Applies if sasl.oauthbearer.expected.audience is empty. With true, a token may have any audience. With false, a node that accepts tokens does not start.",
    KAFKA
  ),
  define(
    "sasl.oauthbearer.allow.unverified.issuer",
    "boolean",
    "false",
    "Applies if sasl.oauthbearer.expected.issuer is unset. With true, a token may have any issuer. With false, a node that accepts tokens does not start.",
    KAFKA
  ),
  define("sasl.oauthbearer.sub.claim.name", "string", "sub", "The token claim that holds the user name.", KAFKA),
  define(
    "sasl.oauthbearer.clock.skew.seconds",
    "int",
    30,
    "The allowed clock difference between the token issuer and this node.",
    KAFKA
  )
]

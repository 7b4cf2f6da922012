/**
 * Generates docs/internals/kafka-differences.md from the rules in `Differences.ts`.
 */
import { resolve } from "node:path"
import { type Rule, sections, untestedCases } from "./Differences.ts"
import { OTHER_DEFAULTS, UNSUPPORTED_PREFIXES } from "./rules/Configs.ts"

export const DOCUMENT_PATH = resolve(import.meta.dirname, "../../../docs/internals/kafka-differences.md")

const HEAD = `# Differences from Apache Kafka

<!-- Generated from test/conformance/oracle/Differences.ts by \`npm run oracle -- --write-docs\`. Do not edit. -->

The [differential test](conformance.md) sends the same requests to Apache Kafka 4.4.0 and to chronik-effect, and compares the
responses field by field. This page lists every known difference with its reason, and any other difference fails the test.`

const NOT_TESTED = `The test does not send these requests, because it could not tell the known difference from a bug, or because Kafka's
response is not deterministic.`

const ONLY_IN_KAFKA = `These configs are for Kerberos, a broker's own SASL login, Java's TLS implementation, the share coordinator, streams groups, KRaft,
the remote log manager, telemetry and Java plugins. Each entry is a name prefix. chronik-effect may have some configs with the prefix, but
not all of Kafka's. DescribeConfigs lists such a config only after a request has set it.`

const row = (cells: ReadonlyArray<string>): string =>
  `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`

const table = (header: ReadonlyArray<string>, rows: ReadonlyArray<ReadonlyArray<string>>): string =>
  [row(header), row(header.map(() => "---")), ...rows.map(row)].join("\n")

const apiOf = ({ api, versions }: Rule): string => {
  const name = api === "*" ? "Several" : api
  if (versions === undefined) return name
  const [first, last] = versions
  return first === last ? `${name} v${first}` : `${name} v${first} to v${last}`
}

const ruleTable = (rules: ReadonlyArray<Rule>): string =>
  table(
    ["API", "Difference", "Reason"],
    rules.map((rule) => [apiOf(rule), rule.what, rule.reason])
  )

export const renderDocument = (): string => {
  const blocks = [
    HEAD,
    ...[...sections].flatMap(([title, rules]) => [`## ${title}`, ruleTable(rules)]),
    "## Differences that the test avoids",
    NOT_TESTED,
    table(
      ["Case", "Difference"],
      untestedCases.map(({ what, reason }) => [what, reason])
    ),
    "## Broker configs with different defaults",
    table(
      ["Config", "Reason"],
      [...OTHER_DEFAULTS].map(([name, reason]) => [`\`${name}\``, reason])
    ),
    "## Broker configs that only Kafka has",
    ONLY_IN_KAFKA,
    UNSUPPORTED_PREFIXES.toSorted()
      .map((prefix) => `- \`${prefix}\``)
      .join("\n")
  ]
  return `${blocks.join("\n\n")}\n`
}

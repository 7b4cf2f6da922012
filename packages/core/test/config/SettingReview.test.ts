import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { failureOf } from "../../../../test/support/Reasons.ts"
import { jaasText, jaasUsers, parseJaas } from "../../src/config/Jaas.ts"
import { reviewSettings } from "../../src/config/SettingReview.ts"

const PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
const usersIn = (text = "") => Object.fromEntries(jaasUsers(Result.getOrThrow(parseJaas(text))))

const review = (values: Record<string, string>, files: Record<string, string> = {}) =>
  reviewSettings(new Map(Object.entries(values)), {
    listeners: ["INSIDE", "OUTSIDE"].map((name) => ({ name, protocol: "SASL_PLAINTEXT" })),
    hasPeers: false,
    environment: {
      env: { SECRET: "from-env", EMPTY: "" },
      readText: (path) => (path in files ? Result.succeed(files[path]!) : Result.fail(`${path} is missing`))
    }
  })

it.each([
  ["broker.session.timeout.ms", "60", true, /timeout.ms \(60 ms\) is less than twice .* \(100 ms\)/],
  ["broker.heartbeat.interval.ms", "2000", true, /timeout.ms \(2000 ms\) is less than twice .* \(2000 ms\)/],
  ["broker.heartbeat.interval.ms", "1000", true, /^$/],
  ["broker.heartbeat.interval.ms", "2000", false, /^$/]
])("checks that a session outlasts a late heartbeat: %s=%s, peers: %s", (name, value, hasPeers, warning) => {
  const environment = { env: {}, readText: Result.fail }
  const { warnings, problems } = reviewSettings(new Map([[name, value]]), { listeners: [], hasPeers, environment })
  expect(warnings.join()).toMatch(warning)
  expect(problems).toEqual([])
})

describe("JAAS", () => {
  it("is tokenized as Kafka tokenizes it", () => {
    const options = String.raw`user_quoted="a;b /* c */ // d" user_single='it' user_bare=x-y user_spaced = "wide" "user_a@b"="mail"
      user_escaped="a\"b\\c\t\101" /* user_former="gone" */ // user_other="gone"
      password=" user_inner='no'"`
    expect(usersIn(`${PLAIN} ${options};`)).toEqual({
      quoted: "a;b /* c */ // d",
      single: "it",
      bare: "x-y",
      spaced: "wide",
      "a@b": "mail",
      escaped: 'a"b\\c\tA'
    })
  })

  it("may lack the module, and reads back what was written", () => {
    expect(usersIn('user_a="1"')).toEqual({ a: "1" })
    const password = `"\\ \n\${env:X} /*`
    expect(
      usersIn(review({ "sasl.jaas.config": jaasText([["user_a b", password]]) }).values.get("sasl.jaas.config"))
    ).toEqual({ "a b": password })
  })

  it.each([
    ['user_a="1', "is not closed"],
    ['user_a="1" /* user_b="2"', "is not closed"],
    ["user_a=;", "option 1 of entry 1"],
    ['user_a="1" stray', "option 2 of entry 1"]
  ])("rejects %s", (options, reason) => {
    expect(failureOf(parseJaas(`${PLAIN} ${options}`))).toContain(reason)
  })

  it("in a file gives each listener its section, unless the listener has a key of its own", () => {
    const file = `KafkaServer { ${PLAIN} user_all="1"; };\ninside.KafkaServer {\n${PLAIN}\nuser_in="2";\n};\nClient { a.B required; };`
    const usersBy = (more: Record<string, string>) => {
      const { values } = review({ "java.security.auth.login.config": "jaas", ...more }, { jaas: file })
      return ["inside.plain", "outside.plain", "outside.scram-sha-256"].map((of) =>
        usersIn(values.get(`listener.name.${of}.sasl.jaas.config`))
      )
    }
    expect(usersBy({})).toEqual([{ in: "2" }, { all: "1" }, {}])
    expect(usersBy({ "listener.name.INSIDE.plain.sasl.jaas.config": "user_own=3" })[0]).toEqual({ own: "3" })
    // The file must not add a key with a mechanism, which would win over this one.
    expect(usersBy({ "listener.name.inside.sasl.jaas.config": "user_own=3" })[0]).toEqual({})
    expect(review({ "java.security.auth.login.config": "nowhere" }).problems[0]?.message).toContain(
      "nowhere is missing"
    )
  })
})

describe("config providers", () => {
  const PROVIDERS = {
    "config.providers": "env,file,dir",
    "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
    "config.providers.env.param.allowlist.pattern": "SECRET|EMPTY|UNSET",
    "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
    "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
    "config.providers.dir.param.allowed.paths": "/run"
  }
  const FILES = {
    "/a.properties": "key=from-file",
    "/run/key": "from-directory\n",
    "/runner/key": "x",
    "/run/../key": "x"
  }
  const resolving = (placeholder: string) => review({ ...PROVIDERS, "ssl.key.password": `<\${${placeholder}}>` }, FILES)

  it.each([
    ["env:SECRET", "<from-env>"],
    ["file:/a.properties:key", "<from-file>"],
    ["dir:/run:key", "<from-directory>"]
  ])("resolve %s", (placeholder, value) => {
    expect(resolving(placeholder)).toMatchObject({ values: new Map([["ssl.key.password", value]]), problems: [] })
  })

  it.each([
    "env:UNSET",
    "env:EMPTY",
    "env:HOME",
    "vault:a:b",
    "file:/a.properties:other",
    "file:/none:key",
    "dir:/runner:key",
    "dir:/run/..:key"
  ])("never leave %s as a password", (placeholder) => {
    expect(resolving(placeholder)).toMatchObject({ values: new Map(), problems: [{ name: "ssl.key.password" }] })
  })
})

/** The Helm chart, without a cluster. `npm run test:chart` runs it. */
import { execFileSync } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { expect, it, onTestFinished } from "vitest"
import { parse, parseAllDocuments } from "yaml"
import { parse as parseCommand } from "../../../packages/cli/src/args/Command.ts"
import { ROOT } from "../../../packages/cli/src/Commands.ts"
import { resolveSettings } from "../../../packages/cli/src/settings/Sources.ts"
import type { ApiObject } from "./ControlPlane.ts"

const CHART = resolve(import.meta.dirname, "../../../deploy/chart")
const EVERYTHING =
  "enabled=true,tls.existingSecret=tls,schemaRegistry.enabled=true,external.enabled=true," +
  "external.host=kafka-{node}.example.com,config.super.users=User:ops,config.log.retention.ms=604800000," +
  "monitoring.podMonitor=true,monitoring.alerts=true,monitoring.dashboard=true,monitoring.labels.release=prometheus"
const MUTUAL_TLS = "auth.enabled=false,tls.existingSecret=tls,config.ssl.client.auth=required"

/** With Go's defaults, garbage collection and idle threads take half of Helm's CPU time. */
const HELM_ENV = { ...process.env, GOGC: "400", GOMAXPROCS: "1" }

const read = (path: string): ApiObject => parse(readFileSync(join(CHART, path), "utf8"))
const helm = (command: string): string =>
  execFileSync("helm", [...command.split(" "), CHART], { encoding: "utf8", stdio: "pipe", env: HELM_ENV })

function render(values: string): (kind: string, name?: string) => ApiObject {
  const objects = parseAllDocuments(helm(`template kafka -n shop --set ${values}`)).map((one) => one.toJS())
  return (kind, name = "kafka") => objects.find((one) => one?.kind === kind && one.metadata.name === name)
}

/** Runs the pod's start script with a program that prints its flags, and resolves them as `serve` does. */
function settingsOf(find: ReturnType<typeof render>, pod: string, addresses = "192.0.2.1", zone = "") {
  const folder = mkdtempSync(join(tmpdir(), "chronik-chart-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, "chronik-effect"), '#!/bin/sh\necho "$@"', { mode: 0o755 })
  const [container] = find("StatefulSet").spec.template.spec.containers
  const { data } = find("ConfigMap", "kafka-state")
  const env: Record<string, string> = { PATH: `${folder}:${process.env.PATH}` }
  for (const { name, value, valueFrom } of container.env)
    env[name] = value?.replace("$(POD_NAME)", pod) ?? data[valueFrom.configMapKeyRef?.key] ?? pod
  if ("POD_ZONE" in env) env.POD_ZONE = zone
  env.POD_IPS = addresses
  env.CHRONIK_DATA_DIR = join(folder, "node")
  delete env.CHRONIK_USER
  delete env.CHRONIK_TLS_CA
  const [program, ...args] = [...container.command, ...container.args]
  const words = execFileSync(program, args, { env, encoding: "utf8", stdio: "pipe" }).trim().split(" ")
  return resolveSettings({ flags: parseCommand(ROOT, words).flags, env, readFile: (path) => path })
}

it("has the package's version", () => {
  const { version } = read("../../package.json")
  expect(read("Chart.yaml")).toMatchObject({ version, appVersion: version })
})

it("passes helm lint", { tags: ["helm"] }, () =>
  expect(helm(`lint --strict --set ${EVERYTHING}`)).toContain("0 chart(s) failed")
)

it.each([
  ["replicas=3", true, true],
  ["auth=null", true, true],
  ["auth.enabled=true", true, false],
  ["auth.enabled=false", false, false],
  ["auth.enabled=false,config.authorizer.class.name=", false, false]
])("with %s, a release has logins: %s", { tags: ["helm"] }, (values, hasLogins, isDefault) => {
  const find = render(values)
  const { listeners, broker } = settingsOf(find, "kafka-0").values
  expect(listeners).toMatchObject([{ protocol: hasLogins ? "SASL_PLAINTEXT" : "PLAINTEXT" }])
  expect(broker.get("authorizer.class.name") === "standard").toBe(hasLogins)
  expect(JSON.parse(find("ConfigMap", "kafka-state").data.fixed)["auth.enabled"]).toBe(hasLogins)
  const has = ({ spec }: ApiObject, variable: string): boolean =>
    spec.template.spec.containers[0].env.some(({ name }: ApiObject) => name === variable)
  expect(has(find("Job", "kafka-post-hook"), "CHRONIK_USER")).toBe(hasLogins)
  expect(has(find("StatefulSet"), "LOGINS_BY_DEFAULT")).toBe(isDefault)
})

it("scales without changing the pods, and starts no node that the release lacks", { tags: ["helm"] }, () => {
  const [one, five] = [render("replicas=1"), render("replicas=5")]
  expect(one("StatefulSet").spec.template).toEqual(five("StatefulSet").spec.template)
  expect(one("StatefulSet").spec.template.spec.containers[0].readinessProbe.httpGet.path).toBe("/caught-up")
  expect(settingsOf(one, "kafka-0")).toMatchObject({ warnings: [], values: { peers: { length: 1 } } })
  expect(settingsOf(five, "kafka-0").values.peers?.map(({ node }) => node)).toEqual([0, 1, 2, 3, 4])
  expect(() => settingsOf(five, "kafka-5")).toThrow("The release has 5 nodes, so kafka-5 does not start")
})

it("passes the archive and a restore to the nodes, with credentials from a Secret", { tags: ["helm"] }, () => {
  const find = render(
    "archive.location=s3://b/new?region=eu,archive.existingSecret=s3,restore.from=s3://b/old,restore.at=2026-01-31T14:05:00Z"
  )
  expect(settingsOf(find, "kafka-1")).toMatchObject({
    warnings: [],
    values: { archive: "s3://b/new?region=eu", restore: { from: "s3://b/old", atMs: Date.UTC(2026, 0, 31, 14, 5) } }
  })
  expect(find("StatefulSet").spec.template.spec.containers[0].envFrom).toEqual([{ secretRef: { name: "s3" } }])
  expect(settingsOf(render("archive.location=off,restore=null"), "kafka-1").values.isArchiveOff).toBe(true)
  expect(() => render("archive.location=/backups")).toThrow("the pods share no directory")
})

it("passes a read-only restore that skips damage, without a Secret", { tags: ["helm"] }, () => {
  const find = render(
    "archive.location=s3://b?sse=aws:kms,archive.readOnly=true,restore.from=s3://b,restore.skipDamaged=true"
  )
  const { values } = settingsOf(find, "kafka-1")
  expect(values.restore).toEqual({ from: "s3://b", skipsDamaged: true })
  expect(Object.fromEntries(values.broker)).toMatchObject({ "archive.read.only": "true" })
  expect(() => render("archive.readOnly=true")).toThrow("needs archive.location")
  expect(() => render("restore.skipDamaged=true")).toThrow("need restore.from")
})

it("gives the nodes a created or an existing service account", { tags: ["helm"] }, () => {
  const accountOf = (values: string) => {
    const find = render(values)
    const { serviceAccountName: name, automountServiceAccountToken } = find("StatefulSet").spec.template.spec
    return [name, automountServiceAccountToken, find("ServiceAccount", name)?.metadata]
  }
  expect(accountOf("serviceAccount.annotations.role=r")).toMatchObject([
    "kafka-node",
    false,
    { annotations: { role: "r" } }
  ])
  expect(accountOf("serviceAccount=null")).toMatchObject(["kafka-node", false, { namespace: "shop" }])
  const existing = "serviceAccount.create=false,serviceAccount.name=own"
  expect(accountOf(`${existing},serviceAccount.automount=true`)).toEqual(["own", true, undefined])
  expect(() => render(`${existing},serviceAccount.annotations.role=r`)).toThrow("Annotate the existing account")
})

it("renders secured settings that the broker accepts, and the files of monitoring/", { tags: ["helm"] }, () => {
  const find = render(EVERYTHING)
  const { values, warnings } = settingsOf(find, "kafka-2")
  expect([values.nodeId, warnings]).toEqual([2, []])
  expect(values.listeners).toMatchObject([
    { protocol: "SASL_SSL", advertised: { host: "kafka-2.kafka-nodes.shop.svc", port: 9092 } },
    { protocol: "SASL_SSL", advertised: { host: "kafka-2.example.com", port: 30_094 } }
  ])
  expect(find("Service", "kafka-external-2").spec.ports[0].nodePort).toBe(30_094)
  expect(Object.fromEntries(values.broker)).toMatchObject({
    "authorizer.class.name": "standard",
    "security.inter.broker.protocol": "SSL",
    "super.users": "User:admin;User:ops",
    "log.retention.ms": "604800000"
  })
  expect(find("PodMonitor")).toMatchObject({
    metadata: { labels: { release: "prometheus" } },
    spec: { podMetricsEndpoints: [{ authorization: { credentials: { name: "kafka-keys", key: "metrics-key" } } }] }
  })
  expect(find("PrometheusRule").spec).toEqual(read("../../monitoring/alerts.yml"))
  const dashboard = find("ConfigMap", "kafka-dashboard")
  expect(dashboard.metadata.labels.grafana_dashboard).toBe("1")
  expect(JSON.parse(dashboard.data["chronik-effect.json"])).toEqual(read("../../monitoring/grafana.json"))
})

it.each([
  ["192.0.2.1", "0.0.0.0"],
  ["2001:db8::1", "::"]
])("a pod with the address %s listens on %s", { tags: ["helm"] }, (address, host) => {
  const { values } = settingsOf(render(EVERYTHING), "kafka-0", address)
  expect(values).toMatchObject({ listeners: [{ host }, { host }], peerHost: host, admin: { host } })
})

it("keeps the large numbers that Helm reads as floats", { tags: ["helm"] }, () => {
  const find = render(
    "replicas=1,auth.enabled=false --set-json config.log.retention.ms=9223372036854775807,config.message.max.bytes=1000000"
  )
  expect([...settingsOf(find, "kafka-0").values.broker.values()]).toEqual(["9223372036854775807", "1000000"])
})

it("annotates the hooks' pods, and checks a rollback before it resizes", { tags: ["helm"] }, () => {
  const find = render("podAnnotations.mesh=off")
  const jobs = ["rollback", "pre", "post"].map((phase) => find("Job", `kafka-${phase}-hook`))
  for (const { spec } of jobs) expect(spec.template.metadata.annotations).toEqual({ mesh: "off" })
  expect(jobs.map(({ metadata }) => metadata.annotations["helm.sh/hook-weight"])).toEqual(["2", "3", "4"])
})

it("makes a pod's zone its rack, and needs a ClusterRole only for a host's label", { tags: ["helm"] }, () => {
  const rackOf = (values: string, zone: string) =>
    settingsOf(render(values), "kafka-0", "", zone).values.broker.get("broker.rack")
  expect([rackOf("zones=null", "a"), rackOf("replicas=6", ""), rackOf("zones.enabled=false", "a")]).toEqual([
    "a",
    undefined,
    undefined
  ])
  expect(rackOf("config.broker.rack=own", "a")).toBe("own")
  expect(helm("template kafka")).not.toContain("ClusterRole")
  const find = render("zones.nodeLabel=room")
  expect(find("ClusterRoleBinding", "chronik-effect:shop:kafka").subjects).toMatchObject([{ name: "kafka-node" }])
  const { selector, template } = find("StatefulSet").spec
  expect(template.spec.topologySpreadConstraints).toEqual([
    { maxSkew: 1, topologyKey: "room", whenUnsatisfiable: "ScheduleAnyway", labelSelector: selector }
  ])
})

it("restarts no pod for values that only the Jobs use", { tags: ["helm"] }, () => {
  const hashOf = (values: string) => render(values)("StatefulSet").metadata.annotations["chronik-effect/pod-hash"]
  const hash = hashOf(
    "replicas=5,maintenance={1},allowUnhealthyUpgrade=true,hooks.podLabels.a=b,apply.topics.a.partitions=1"
  )
  expect([hashOf("replicas=3") === hash, hashOf("podLabels.a=b") === hash]).toEqual([true, false])
})

it("gives the nodes and the Jobs their own pod settings", { tags: ["helm"] }, () => {
  const find = render(
    "podLabels.team=a,priorityClassName=high,extraVolumes[0].name=ca,extraVolumeMounts[0].name=ca," +
      "extraVolumeMounts[0].mountPath=/ca,hooks.podLabels.team=b,hooks.resources.limits.memory=2Gi,apply.topics.a.partitions=1"
  )
  const pods = [find("StatefulSet"), find("Job", "kafka-pre-hook"), find("Job", "kafka-apply")].map((one) => {
    const { metadata, spec } = one.spec.template
    const [{ resources, volumeMounts }] = spec.containers
    const extra = [...spec.volumes, ...volumeMounts].filter(({ name }) => name === "ca")
    return [metadata.labels.team, spec.priorityClassName, resources.limits.memory, extra.length].join()
  })
  expect(pods).toEqual(["a,high,1Gi,2", "b,high,2Gi,0", "b,high,2Gi,0"])
})

it("takes the CA and the outside certificate from their own Secrets", { tags: ["helm"] }, () => {
  const find = render(`${EVERYTHING},tls.caSecret=ca,external.tlsSecret=public`)
  expect(Object.fromEntries(settingsOf(find, "kafka-0").values.broker)).toMatchObject({
    "ssl.truststore.location": "/etc/chronik/ca/ca.crt",
    "listener.name.external.ssl.keystore.location": "/etc/chronik/external/tls.crt"
  })
  expect(find("PodMonitor").spec.podMetricsEndpoints[0].tlsConfig.ca.secret.name).toBe("ca")
})

it("passes a document to apply unchanged, and deletes only on request", { tags: ["helm"] }, () => {
  const folder = mkdtempSync(join(tmpdir(), "chronik-chart-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, "file.yaml")
  for (const encoding of ["utf8", "utf16le"] as const) {
    writeFileSync(file, "\ufeff# Müller's {{ file }}\r\ntopics:\r\n  orders:\r\n", encoding)
    const { data, binaryData } = render(`replicas=3 --set-file apply=${file}`)("ConfigMap", "kafka-apply")
    expect(Buffer.from((data ?? binaryData)["apply.yaml"], data ? "utf8" : "base64")).toEqual(readFileSync(file))
  }
  const apply = { topics: { plain: null, orders: { configs: { "retention.ms": 604_800_000 } } } }
  writeFileSync(file, JSON.stringify({ apply }))
  const find = render(`replicas=3 -f ${file}`)
  expect(parse(find("ConfigMap", "kafka-apply").data["apply.yaml"])).toEqual(apply)
  const pruning = render(`applyJob.prune=true,applyJob.allowDeletion=true --set-file apply=${file}`)
  const flags = [find, pruning].map((one) => one("Job", "kafka-apply").spec.template.spec.containers[0].args.slice(1))
  expect(flags).toEqual([[], ["--prune", "--yes"]])
})

it.each([
  ["maintenance={3}", "the IDs of the nodes end at 2"],
  ["zones.enabled=false,zones.nodeLabel=a", "zones.nodeLabel has no effect"],
  ["podLabels.app\\.kubernetes\\.io/name=a", "Remove it from podLabels"],
  ["applyJob.prune=true", "nothing to apply"],
  ["applyJob.prune=true,apply.topics.a.partitions=1", "needs apply as text"],
  ["apply=topics.yaml", "not its name"],
  ["tls.caSecret=a", "does not enable TLS"],
  ["external.tlsSecret=a", "Set external.enabled"],
  ["enabled=false", "only as the condition of a dependency"],
  ["replicaCount=5", /replicaCount.* not allowed/],
  ["auth.enable=true", /enable.* not allowed/],
  ["replicas=2", "Two nodes reject writes"],
  ["external.enabled=true", "Set external.host"],
  ["external.enabled=true,external.host=a,auth.enabled=false", "or set external.allowAnonymous"],
  ["external.enabled=true,external.host=a,external.type=LoadBalancer,auth.enabled=true", "must contain {node}"],
  ["auth.enabled=true,config.sasl.enabled.mechanisms=OAUTHBEARER", "neither SCRAM nor PLAIN"],
  ["auth.enabled=true,env[0].name=CHRONIK_BROKER_SASL_ENABLED_MECHANISMS,env[0].value=OAUTHBEARER", "neither SCRAM"],
  [`${MUTUAL_TLS},config.ssl.principal.mapping.rules=RULE:^CN=app$/app/`, "because of ssl.principal.mapping.rules"],
  [`${MUTUAL_TLS},config.listener.name.internal.ssl.truststore.location=/a`, "because of ssl.truststore.location"],
  ["config.authorizer.class.name=", "The chart sets authorizer.class.name itself"],
  ["config.listeners=x", "The chart sets listeners itself"],
  ["replicas=1,config.min.insync.replicas=2", "needs as many nodes"]
])("rejects %s", { tags: ["helm"] }, (values, reason) => expect(() => render(values)).toThrow(reason))

const fromSecret = (config: string): string =>
  `env[0].name=CHRONIK_BROKER_${config},env[0].valueFrom.secretKeyRef.name=a,env[0].valueFrom.secretKeyRef.key=b`
const OAUTH_ONLY = "auth.enabled=true,config.sasl.enabled.mechanisms=OAUTHBEARER"

it.each([
  ["auth.enabled=true,config.sasl.enabled.mechanisms=PLAIN", ["CHRONIK_SASL_MECHANISMS"]],
  ["auth.enabled=true,config.sasl.enabled.mechanisms=PLAIN\\,SCRAM-SHA-256", []],
  ["auth.enabled=false,tls.existingSecret=tls", ["CHRONIK_CLIENT_CERT"]],
  [`auth.enabled=false,tls.existingSecret=tls,${fromSecret("SSL_KEY_PASSWORD")}`, []],
  [`auth.enabled=false,tls.existingSecret=tls,${fromSecret("SSL_KEYSTORE_PASSWORD")}`, []],
  [`${OAUTH_ONLY},${fromSecret("LISTENER_NAME_INTERNAL_SASL_ENABLED_MECHANISMS")}`, []],
  [`${OAUTH_ONLY},hooks.env[0].name=CHRONIK_BOOTSTRAP_SERVER,hooks.env[0].value=kafka:9094`, []]
])("accepts %s, and gives the hooks only the logins that are safe and usable", { tags: ["helm"] }, (values, names) => {
  const [{ env }] = render(values)("Job", "kafka-pre-hook").spec.template.spec.containers
  expect(env.map(({ name }: ApiObject) => name).filter((name: string) => /MECHANISMS|CLIENT_CERT/.test(name))).toEqual(
    names
  )
})

/** What an operator does with the chart, including the usual mistakes. */
import assert from "node:assert/strict"
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { resolve } from "node:path"
import { setDefaultCACertificates } from "node:tls"
import kafkajs from "kafkajs"
import { RELEASE } from "../../releases/Commits.ts"
import { REPOSITORY } from "./Container.ts"
import { api, CORE, HOST, makeCertificate } from "./ControlPlane.ts"
import { exec, podNamed, ZONES } from "./Kubelet.ts"
import { retry, run } from "./Programs.ts"
import { anonymous, CHART, Release } from "./Release.ts"

/** Leaves the volume as it is if the pod stops before its node learns of the removal. */
async function forgetRemoval(pod: string): Promise<void> {
  const { metadata } = await api(`${CORE}/persistentvolumeclaims/data-${pod}`)
  const path = `volumes/${metadata.uid}-data/node/cluster.json`
  // A container that has restarted since then may have moved the directory.
  if (existsSync(path)) writeFileSync(path, readFileSync(path, "utf8").replace('"removed": true', '"removed": false'))
}

async function scale(): Promise<void> {
  await using release = new Release("kafka", "")
  await release.upgrade("--wait")
  await release.check("install", 3)
  const [keys, old] = [await release.keys(), podNamed("kafka-0")]
  await release.upgrade("--set image.tag=next")
  const upgraded = podNamed("kafka-0")
  assert.notEqual(upgraded, old)
  await release.check("rolling upgrade", 3)
  for (const replicas of [5, 3, 5]) {
    await release.upgrade(`--wait --set image.tag=next,replicas=${replicas}`)
    await release.check(`scale to ${replicas}`, replicas)
    if (replicas === 3) await forgetRemoval("kafka-3")
  }
  await run("helm rollback kafka")
  await release.check("roll back to 3", 3)
  assert.equal(podNamed("kafka-0"), upgraded, "Scaling restarts no pod.")
  const budget = await api("/apis/policy/v1/namespaces/default/poddisruptionbudgets/kafka")
  assert.deepEqual([budget.status.expectedPods, budget.status.desiredHealthy], [3, 2])
  await release.loseVolume(1)
  await release.check("lost volume", 3)
  assert.deepEqual(await release.keys(), keys)
}

async function grow(): Promise<void> {
  await using release = new Release("chronik", "")
  const retention = "--set config.log.retention.ms=-1"
  await release.upgrade(`${retention},replicas=1`)
  await release.check("install one node", 1)
  const keys = await release.keys()
  await assert.rejects(release.upgrade("--set replicas=3"), /no longer sets log.retention.ms/)
  await release.upgrade(`${retention},replicas=3`)
  await release.command("topic create later")
  await release.check("grow to 3", 3)
  await assert.rejects(run("helm rollback chronik 1"), /cannot shrink to one/)
  await release.loseVolume(0)
  await release.check("lost volume of the first node", 3)
  await release.uninstall()
  await assert.rejects(release.upgrade(`${retention},replicas=1`), /Start it with replicas=3 first/)
  await release.upgrade(retention)
  await release.check("uninstall and install", 3)
  assert.deepEqual(await release.keys(), keys)
}

async function mistakes(): Promise<void> {
  await using release = new Release("mistakes", "")
  await release.upgrade("--set replicas=5")
  await release.command("topic create wide --replication-factor 4")
  await assert.rejects(release.upgrade(), /The topic wide has more than 3 replicas/)
  await release.command("topic delete wide")
  await release.check("a forgotten replicas=5 with a topic of four replicas", 5)
  await run("kubectl scale statefulset mistakes --replicas=3")
  await run("kubectl wait --for=delete pod/mistakes-3 pod/mistakes-4")
  await assert.rejects(release.upgrade(), /cannot shrink while node 3 is down/)
  await run("kubectl scale statefulset mistakes --replicas=6")
  await retry(async () => assert.match(await run("kubectl logs mistakes-5"), /not with kubectl scale/))
  await release.upgrade("--set replicas=5 --force-conflicts")
  await release.check("kubectl scale", 5)
}

async function keep(): Promise<void> {
  const user = "podSecurityContext.runAsUser=1000670000,podSecurityContext.fsGroup=1000670000"
  await using release = new Release("keep", `--set replicas=1,${user}`)
  await release.upgrade(
    "--set config.log.retention.ms=2d,config.log.retention.bytes=1GB,config.offsets.retention.minutes=60"
  )
  await release.check("install with an arbitrary user ID", 1)
  for (const path of ["secrets/keep-keys", "persistentvolumeclaims/data-keep-0"]) {
    assert.match((await api(`${CORE}/${path}`)).metadata.annotations["argocd.argoproj.io/sync-options"], /Prune=false/)
  }
  await release.upgrade("--set config.log.retention.hours=720,config.log.cleanup.policy=")
  await assert.rejects(
    run("helm rollback keep 1"),
    /earlier log.retention.ms and log.retention.bytes and offsets.retention.minutes and log.cleanup.policy/
  )
  await run("kubectl delete secret -l owner=helm,name=keep,status=pending-rollback")
  await assert.rejects(release.upgrade(), /no longer sets log.retention.ms/)
  const shorter = "--set config.log.retention.minutes=600,config.log.cleanup.policy=delete"
  await release.upgrade(shorter)
  await run("helm rollback keep 2")
  await release.check("an upgrade to a shorter retention, and a rollback to a longer one", 1)
  const pod = podNamed("keep-0")
  const larger = "--set config.log.retention.hours=720,config.log.cleanup.policy=,storage.size=20Gi"
  await assert.rejects(release.upgrade(larger), /from 10Gi to 20Gi.*delete statefulset keep --cascade=orphan/)
  await run("kubectl delete statefulset keep --cascade=orphan")
  await release.upgrade(larger)
  await release.check("a new storage size", 1)
  assert.equal(podNamed("keep-0"), pod)
}

async function interrupt(): Promise<void> {
  await using release = new Release("interrupt", "")
  const throttle = "leader.replication.throttled.rate"
  const timeOut = async (replicas: number) => {
    await release.command(`config alter broker --set ${throttle}=1`)
    await assert.rejects(release.upgrade(`--set replicas=${replicas} --timeout 30s`), /deadline exceeded|timed out/)
    await retry(async () =>
      assert.match(await release.command("cluster status").catch(({ stdout }) => stdout), /adding node/)
    )
  }
  await release.upgrade()
  await release.check("install", 3)
  await timeOut(4)
  await release.command(`config alter broker --unset ${throttle}`)
  await release.upgrade("--set replicas=4")
  await release.check("a timeout while growing, and the same upgrade again", 4)
  await timeOut(3)
  await release.command(`config alter broker --unset ${throttle}`)
  await retry(async () => assert.match(await run("kubectl logs interrupt-3"), /Node 3 was removed/))
  await run("helm rollback interrupt")
  await release.check("a timeout while shrinking, and a rollback after the node has left", 4)
  await timeOut(3)
  const rollback = run("helm rollback interrupt")
  await retry(() => run("kubectl get job interrupt-post-hook"))
  await release.command(`config alter broker --unset ${throttle}`)
  await rollback
  await release.check("a rollback in the middle of a move", 4)
}

async function repair(): Promise<void> {
  await using release = new Release("repair", "--set auth.enabled=false", anonymous("repair"))
  await assert.rejects(release.upgrade("--set config.log.retension.ms=1"), /Did you mean .*log.retention.ms/)
  await release.upgrade()
  await release.check("a misspelled config, and a second installation", 3)
  const variable = (name: string, value: string) => `--set env[0].name=CHRONIK_${name},env[0].value=${value}`
  await assert.rejects(release.upgrade(`${variable("LOG_LEVEL", "loud")} --timeout 30s`), /post-upgrade hooks failed/)
  await run("helm rollback repair")
  await release.check("a pod that cannot start, and a rollback", 3)
  await release.command("topic create single --partitions 3 --replication-factor 1")
  await run("kubectl delete pvc/data-repair-1 pod/repair-1")
  await retry(async () => assert.match(await run("kubectl logs repair-1"), /--accept-data-loss single/))
  const accept = variable("ACCEPT_DATA_LOSS", "single")
  const last = podNamed("repair-2")
  await assert.rejects(release.upgrade(accept), /The cluster is unhealthy: node 1/)
  assert.equal(podNamed("repair-2"), last)
  await release.upgrade(`${accept},allowUnhealthyUpgrade=true`)
  await release.command("topic delete single --yes")
  await release.check("a lost volume with the last copy of another topic", 3)
  await release.uninstall()
  await run("kubectl delete configmap repair-state")
  await release.upgrade("--set auth.enabled=true")
  await release.readBack("switch on authentication")
  await release.uninstall()
  await run("kubectl delete configmap repair-state")
  await release.upgrade("--set config.authorizer.class.name=")
  await release.check("switch it off again", 3)
  await release.uninstall()
  const erased = await run("kubectl delete pvc,secret,configmap -l app.kubernetes.io/instance=repair -o name")
  assert.equal(erased.trim().split("\n").length, 5, erased)
}

async function secured(): Promise<void> {
  await makeCertificate("tls", `DNS:secured.default.svc,DNS:*.secured-nodes.default.svc,IP:${HOST}`)
  setDefaultCACertificates([readFileSync("api.crt"), readFileSync("tls.crt")])
  await run("kubectl create secret generic tls --from-file=tls.crt,tls.key,ca.crt=tls.crt")
  const keys = ["cluster-secret", "admin-key", "metrics-key", "admin-password"]
  await run("kubectl create secret generic own", ...keys.map((key) => `--from-literal=${key}=the-test-${key}`))
  const sasl = { mechanism: "scram-sha-512", username: "admin", password: "the-test-admin-password" } as const
  const client = { brokers: [0, 1, 2].map((node) => `${HOST}:${22_100 + node}`), ssl: true, sasl }
  await using release = new Release(
    "secured",
    "--set tls.existingSecret=tls,existingSecret=own,schemaRegistry.enabled=true " +
      "--set config.listener.name.external.sasl.enabled.mechanisms=SCRAM-SHA-512 " +
      `--set monitoring.dashboard=true,external.enabled=true,external.host=${HOST},external.firstPort=22100`,
    client
  )
  await release.upgrade()
  await release.check("install with TLS, SASL and an outside client", 3)
  await release.command("user add alice --new-password-file /etc/chronik/keys/admin-password")
  await assert.rejects(release.command("consume orders --user alice"), /authoriz/i)
  const admin = new kafkajs.Kafka({ ...client, connectionTimeout: 30_000 }).admin()
  await admin.connect()
  assert.deepEqual(
    (await admin.describeCluster()).brokers.map(({ host, port }) => `${host}:${port}`).sort(),
    client.brokers
  )
  await admin.disconnect()
  const credentials = ["", "Bearer the-test-metrics-key", `Basic ${btoa(`admin:${sasl.password}`)}`]
  for (const [path, allowed] of [
    ["8081/subjects", [false, false, true]],
    ["9644/", [true]],
    ["9644/metrics", [false, true]],
    ["9644/api/Topics", [false, false, true]]
  ] as const) {
    for (const [index, ok] of allowed.entries()) {
      const response = await fetch(`https://secured.default.svc:${path}`, {
        headers: { authorization: credentials[index]! }
      })
      assert.equal(response.ok, ok, `${path}: ${await response.text()}`)
    }
  }
  await release.command("schema list")
  await release.command("fibers")
  await assert.rejects(run("helm upgrade secured --set replicas=3", CHART), /cannot change from true to false/)
  for (const replicas of [4, 3]) {
    await release.upgrade(`--set image.tag=next,replicas=${replicas}`)
    await release.check(`a new image and ${replicas} nodes`, replicas)
  }
  await release.loseVolume(0)
  await release.check("lost volume", 3)
}

async function rendered(): Promise<void> {
  await using release = new Release("rendered", "")
  const apply = async () => {
    writeFileSync("rendered.yaml", await run("helm template rendered --set config.num.partitions=6", CHART))
    await run("kubectl apply -f rendered.yaml")
    await run("kubectl wait --for=condition=Complete --timeout=3m job -l app.kubernetes.io/instance=rendered")
    await run("kubectl delete job -l app.kubernetes.io/instance=rendered")
    await release.check("helm template and kubectl apply", 3)
    return release.keys()
  }
  assert.deepEqual(await apply(), await apply())
}

async function logins(): Promise<void> {
  await using release = new Release("logins", "")
  assert.match(await release.upgrade(), /with SASL_PLAINTEXT.*get secret logins-keys .*admin-password/s)
  await release.check("install with the defaults", 3)
  const stranger = new kafkajs.Kafka({ ...anonymous("logins"), retry: { retries: 0 } }).admin()
  await assert.rejects(stranger.connect().then(stranger.listTopics).finally(stranger.disconnect), /Closed connection/)
  const authorization = `Bearer ${atob((await release.keys())["metrics-key"]!)}`
  const get = async (path: string, headers = {}) =>
    (await fetch(`http://logins.default.svc:9644${path}`, { headers })).status
  assert.deepEqual(
    await Promise.all([get("/metrics"), get("/metrics", { authorization }), get("/api/Topics"), get("/caught-up")]),
    [401, 200, 401, 200]
  )
  await release.command("fibers")
  await run("helm test logins")
}

/** The previous release's chart has no logins by default. Its pods run today's image. */
async function previous(): Promise<void> {
  await run("git -c safe.directory=* -C", REPOSITORY, "archive", "-o", resolve("previous.tar"), RELEASE, "deploy/chart")
  await run("tar -xf previous.tar")
  await using release = new Release("previous", "", anonymous("previous"))
  await release.upgrade("", "./deploy/chart")
  await release.check("install the previous chart", 3)
  const pods = () => [0, 1, 2].map((node) => podNamed(`previous-${node}`))
  const [first, second, third] = pods()
  await assert.rejects(release.upgrade(), /To keep the cluster as it is, set auth.enabled=false/)
  assert.equal(pods()[2], third)
  await assert.rejects(release.upgrade("--no-hooks --wait --timeout 15s"), /deadline exceeded|timed out/)
  await retry(async () => assert.match(await run("kubectl logs previous-2"), /set auth.enabled=false/))
  assert(pods()[0] === first && pods()[1] === second, "The other pods keep running.")
  await release.upgrade("--no-hooks --wait --set auth.enabled=false")
  await release.upgrade("--set auth.enabled=false")
  await release.check("upgrades with the defaults, with and without hooks, and with auth.enabled=false", 3)
}

async function zones(): Promise<void> {
  await using release = new Release("zones", "--set replicas=4")
  const fewestZones = async (): Promise<number> => {
    const admin = new kafkajs.Kafka((await release.client())!).admin()
    await admin.connect()
    const { topics } = await admin.fetchTopicMetadata({ topics: ["orders"] }).finally(admin.disconnect)
    return Math.min(...topics[0]!.partitions.map(({ replicas }) => new Set(replicas.map((node) => ZONES[node])).size))
  }
  assert.match(await release.upgrade(), /one zone may hold all replicas/)
  await release.check("install without racks", 4)
  assert.equal(await fewestZones(), 2)
  await release.upgrade("--set zones.nodeLabel=zone")
  await retry(async () => assert.equal(await fewestZones(), 3))
  await release.readBack("existing replicas move to all zones")
  await run("kubectl delete clusterrolebinding/chronik-effect:default:zones pod/zones-3")
  await retry(async () => assert.match(await run("kubectl logs zones-3"), /keeps its previous zone, c/))
}

async function salvage(): Promise<void> {
  await using release = new Release("salvage", "--set replicas=1")
  const data = "/var/lib/kafka/data"
  await release.upgrade()
  await release.check("install", 1)
  await exec("salvage-0", `truncate -s 5 ${data}/node/cluster.json`)
  await run("kubectl delete pod salvage-0")
  await retry(async () => assert.match(await run("kubectl logs salvage-0"), /cluster\.json/))
  await release.upgrade("--set maintenance={0}")
  await retry(async () => assert.match(await run("kubectl logs salvage-0"), /is in maintenance/))
  await release
    .command(`salvage --data-dir ${data}/node --to ${data}/new`)
    .catch((error) => assert.equal(error.code, 3, error))
  await exec("salvage-0", `mv ${data}/node ${data}/old`)
  await exec("salvage-0", `mv ${data}/new ${data}/node`)
  await release.upgrade()
  await release.readBack("salvage on the volume of a crashing pod")
}

async function declared(): Promise<void> {
  await makeCertificate("public", `IP:${HOST}`)
  await run("kubectl create secret tls public --cert=public.crt --key=public.key")
  await run("kubectl create secret generic passwords --from-literal=SHOP=shop-secret --from-literal=ops.txt=ops-secret")
  const declare = (topics: object) => {
    const users = { shop: { passwordEnv: "SHOP" }, ops: { passwordFile: "ops.txt" } }
    const acls = [{ principal: "User:shop", topic: "orders", operations: ["write"] }]
    writeFileSync("declared.json", JSON.stringify({ topics: { orders: { partitions: 6 }, ...topics }, users, acls }))
  }
  await using release = new Release(
    "declared",
    "--set-file apply=declared.json --set replicas=1,applyJob.secrets={passwords} " +
      `--set external.enabled=true,external.host=${HOST},external.firstPort=22110,external.tlsSecret=public`,
    {
      brokers: [`${HOST}:22110`],
      ssl: { ca: readFileSync("public.crt") },
      sasl: { mechanism: "scram-sha-512", username: "shop", password: "shop-secret" }
    }
  )
  declare({ audit: {} })
  await release.upgrade()
  await release.check("a declared user writes through a listener with its own certificate", 1)
  await release.command("fibers")
  declare({})
  await assert.rejects(release.upgrade("--set applyJob.prune=true"), /audit.*--yes/s)
  await release.upgrade("--set applyJob.prune=true,applyJob.allowDeletion=true")
  assert.doesNotMatch(await release.command("topic list"), /audit/)
  await release.check("pruning keeps the user admin", 1)
}

export const SCENARIOS: Readonly<Record<string, () => Promise<void>>> = {
  scale,
  grow,
  mistakes,
  keep,
  interrupt,
  repair,
  secured,
  rendered,
  logins,
  previous,
  zones,
  salvage,
  declared
}

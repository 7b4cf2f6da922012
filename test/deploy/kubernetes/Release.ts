/** A release of the chart, and a KafkaJS client that writes to it from before the installation until the end. */
import assert from "node:assert/strict"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import kafkajs, { type KafkaConfig } from "kafkajs"
import { REPOSITORY } from "./Container.ts"
import { type ApiObject, api, CORE } from "./ControlPlane.ts"
import { exec, podNamed } from "./Kubelet.ts"
import { retry, run } from "./Programs.ts"

export const CHART: string = join(REPOSITORY, "deploy/chart")
const PARTITIONS = 6

export const anonymous = (name: string): KafkaConfig => ({
  brokers: [`${name}.default.svc:9092`],
  logLevel: kafkajs.logLevel.NOTHING
})

export class Release {
  readonly name: string
  readonly #values: string
  readonly #acknowledged: Array<string> = []
  #isWriting = true
  #clusterId: string | undefined

  constructor(name: string, values: string, client?: KafkaConfig) {
    this.name = name
    this.#values = `--set config.num.partitions=${PARTITIONS} ${values}`
    void this.#write(client)
  }

  /** Returns the settings of a client that logs in as the notes say, or undefined until the password is generated. */
  async client(): Promise<KafkaConfig | undefined> {
    const password = (await api(`${CORE}/secrets/${this.name}-keys`))?.data["admin-password"]
    if (password === undefined) return undefined
    const sasl = { mechanism: "scram-sha-256", username: "admin", password: atob(password) } as const
    return { ...anonymous(this.name), sasl }
  }

  async #write(given?: KafkaConfig): Promise<void> {
    for (let sent = 0; this.#isWriting; await pause(500)) {
      const client = given ?? (await this.client())
      if (client === undefined) continue
      const kafka = new kafkajs.Kafka({
        ...client,
        logLevel: kafkajs.logLevel.NOTHING,
        requestTimeout: 5_000,
        retry: { retries: 2 }
      })
      const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
      try {
        for (await producer.connect(); this.#isWriting; await pause(100)) {
          const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: `${sent++}` }))
          // When it retries, KafkaJS skips a partition whose new leader has already responded, and still resolves.
          const responses = await producer.send({ topic: "orders", acks: -1, messages })
          if (responses.length < PARTITIONS) console.log(`KafkaJS skipped ${PARTITIONS - responses.length} records.`)
          for (const { partition, baseOffset } of responses) {
            this.#acknowledged.push(`${partition}:${baseOffset}:${messages[partition]!.value}`)
          }
        }
      } catch (error) {
        if (!(error as Error).name.startsWith("KafkaJS")) throw error
      }
      await producer.disconnect()
    }
  }

  upgrade(flags = "", chart: string = CHART): Promise<string> {
    return run(`helm upgrade --install ${this.#values} ${flags} ${this.name}`, chart)
  }

  command(command: string): Promise<string> {
    return exec(`${this.name}-0`, `chronik-effect ${command}`)
  }

  async keys(): Promise<Record<string, string>> {
    return (await api(`${CORE}/secrets/${this.name}-keys`)).data
  }

  async loseVolume(node: number): Promise<void> {
    const pod = `${this.name}-${node}`
    podNamed(pod).signal("SIGKILL")
    await run(`kubectl delete persistentvolumeclaim/data-${pod} pod/${pod}`)
    await retry(() => run(`kubectl wait --for=condition=Ready pod/${pod}`))
  }

  /** Checks that the same cluster now has these nodes, takes writes, and has every acknowledged record. */
  async check(step: string, nodes: number): Promise<void> {
    const first = this.#clusterId === undefined
    const count = this.#acknowledged.length
    const written = retry(async () => assert(this.#acknowledged.length > count, "No write is acknowledged."))
    if (first) await written
    // Exit code 1 can mean a short lag, but the members and replicas must be final as soon as Helm returns.
    const status = JSON.parse(
      await this.command("cluster status --json").catch((error) => error.stdout || Promise.reject(error))
    )
    this.#clusterId ??= status.clusterId
    assert.equal(status.clusterId, this.#clusterId)
    assert.deepEqual(
      status.nodes.map(({ node, replicas }: ApiObject) => [node, first || replicas > 0]),
      Array.from({ length: nodes }, (_, node) => [node, true])
    )
    assert.deepEqual([status.moves ?? [], status.fewReplicas], [[], []])
    await written
    await this.readBack(step)
  }

  async readBack(step: string): Promise<void> {
    await retry(() => this.command("cluster status"))
    const expected = [...this.#acknowledged]
    const found = new Set((await this.command("consume orders --format %p:%o:%s\\n")).split("\n"))
    assert.deepEqual(
      expected.filter((value) => !found.has(value)),
      []
    )
    console.log(`ok ${Math.round(process.uptime())} s, ${this.name}: ${step} (${expected.length} records read back)`)
  }

  async uninstall(): Promise<void> {
    await run(`helm uninstall ${this.name}`)
    await run(`kubectl wait --for=delete --timeout=2m pod -l app.kubernetes.io/component=node`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isWriting = false
    await run(`kubectl delete statefulset ${this.name} --ignore-not-found`)
  }
}

/**
 * Stands in for the container runtime. A container gets its own network, mount and PID namespaces, its user, and a read-only
 * root with the host's programs and the built package. Resource limits and seccomp profiles are not applied.
 */
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { API_PORT, type ApiObject, api, CORE, HOST } from "./ControlPlane.ts"
import { retry, run } from "./Programs.ts"

export const REPOSITORY: string = resolve(import.meta.dirname, "../../..")
const IMAGE_VARIABLES = /^ENV (.*)/m.exec(readFileSync(join(REPOSITORY, "Dockerfile"), "utf8"))![1]!.split(" ")

export async function buildImage(): Promise<void> {
  const cli = join(REPOSITORY, "packages/cli")
  await run("env", "-C", REPOSITORY, process.execPath, join(cli, "build.ts"), "--if-changed")
  for (const path of ["package.json", "packages/cli/bin", "packages/cli/dist"])
    cpSync(join(REPOSITORY, path), `image/opt/${path}`, { recursive: true })
  cpSync(process.execPath, "image/opt/bin/node")
  symlinkSync("../packages/cli/bin/chronik-effect.js", "image/opt/bin/chronik-effect")
  for (const folder of ["usr", "dev", "proc", "etc"]) mkdirSync(`image/${folder}`)
  for (const folder of ["bin", "lib", "lib64"]) symlinkSync(`usr/${folder}`, `image/${folder}`)
  writeFileSync("image/etc/hosts", "")
}

async function filesOf(pod: ApiObject, { secret, configMap, projected }: ApiObject): Promise<Record<string, string>> {
  const { spec } = pod
  if (configMap !== undefined) return (await api(`${CORE}/configmaps/${configMap.name}`))?.data ?? {}
  if (projected?.sources.every((source: ApiObject) => source.serviceAccountToken === undefined)) {
    return Object.assign({}, ...(await Promise.all(projected.sources.map((source: ApiObject) => filesOf(pod, source)))))
  }
  if (projected !== undefined) {
    const { status } = await api(`${CORE}/serviceaccounts/${spec.serviceAccountName}/token`, "POST", { spec: {} })
    return { token: status.token, "ca.crt": readFileSync("api.crt", "utf8") }
  }
  if (secret === undefined) return {}
  const name = secret.secretName ?? secret.name
  const found = await api(`${CORE}/secrets/${name}`)
  if (found === undefined && !secret.optional) throw new Error(`The Secret ${name} does not exist.`)
  return Object.fromEntries(Object.entries<string>(found?.data ?? {}).map(([key, value]) => [key, atob(value)]))
}

/** Returns the volume's folder. It belongs to root, so the container depends on `fsGroup`. */
async function prepareVolume(pod: ApiObject, name: string): Promise<string> {
  const volume = pod.spec.volumes.find((one: ApiObject) => one.name === name)
  const claim = volume.persistentVolumeClaim?.claimName
  const owner = claim === undefined ? pod : await api(`${CORE}/persistentvolumeclaims/${claim}`)
  const folder = `volumes/${owner.metadata.uid}-${name}`
  if (mkdirSync(folder, { recursive: true }) === undefined) return folder
  if (claim !== undefined) mkdirSync(join(folder, "lost+found"), 0o700)
  for (const [file, text] of Object.entries(await retry(() => filesOf(pod, volume)))) {
    writeFileSync(join(folder, file), text, { mode: volume.secret?.defaultMode })
  }
  await run("sh -ec", `chgrp -R ${pod.spec.securityContext.fsGroup ?? 0} $0; chmod 2775 $0`, folder)
  return folder
}

/** Brings the mounted ConfigMaps up to date. No reader sees a partly written file. */
export async function refreshVolumes(pod: ApiObject): Promise<void> {
  for (const volume of pod.spec.volumes.filter(({ configMap }: ApiObject) => configMap !== undefined)) {
    const folder = await prepareVolume(pod, volume.name)
    for (const [file, text] of Object.entries(await filesOf(pod, volume))) {
      writeFileSync(join(folder, ".next"), text)
      renameSync(join(folder, ".next"), join(folder, file))
    }
  }
}

function fieldOf(pod: ApiObject, path: string): string {
  const label = /^metadata\.labels\['(.*)'\]$/.exec(path)?.[1]
  return label === undefined
    ? path.split(".").reduce((part, key) => part[key], pod)
    : (pod.metadata.labels[label] ?? "")
}

const expand = (text: string, variables: ReadonlyMap<string, string>): string =>
  text.replace(/\$\$|\$\(([^)]*)\)/g, (all, name) => (all === "$$" ? "$" : (variables.get(name) ?? all)))

async function variablesOf(pod: ApiObject, address: string): Promise<ReadonlyMap<string, string>> {
  if (pod.spec.enableServiceLinks) throw new Error("Service links are not implemented.")
  const variables = new Map<string, string>()
  for (const { secretRef: secret } of pod.spec.containers[0].envFrom ?? []) {
    for (const [name, value] of Object.entries(await filesOf(pod, { secret }))) variables.set(name, value)
  }
  for (const { name, value = "", valueFrom: { fieldRef, configMapKeyRef: from } = {} as ApiObject } of pod.spec
    .containers[0].env) {
    if (fieldRef?.fieldPath === "status.podIPs") variables.set(name, address)
    else if (fieldRef !== undefined) variables.set(name, fieldOf(pod, fieldRef.fieldPath))
    else if (from !== undefined) variables.set(name, (await api(`${CORE}/configmaps/${from.name}`)).data[from.key])
    else variables.set(name, expand(value, variables))
  }
  return variables.set("KUBERNETES_SERVICE_HOST", HOST).set("KUBERNETES_SERVICE_PORT", String(API_PORT))
}

/** Returns the arguments of `nsenter` that run the container's command, or else `command`, as process 1. */
export async function containerArguments(
  pod: ApiObject,
  address: string,
  command?: ReadonlyArray<string>
): Promise<Array<string>> {
  const [container] = pod.spec.containers
  const { runAsUser, runAsGroup, fsGroup = runAsGroup } = pod.spec.securityContext
  const script = [
    "mount --bind -o ro image image; mount --bind -o ro /usr image/usr; mount --rbind /dev image/dev",
    "mount -t proc proc image/proc; mount --bind -o ro hosts image/etc/hosts"
  ]
  for (const { name, mountPath, readOnly } of container.volumeMounts) {
    mkdirSync(`image${mountPath}`, { recursive: true })
    script.push(`mount --bind -o ${readOnly ? "ro" : "rw"} ${await prepareVolume(pod, name)} image${mountPath}`)
  }
  const user = `--reuid=${runAsUser} --regid=${runAsGroup} --groups=${fsGroup} --no-new-privs --bounding-set=-all`
  script.push(`exec chroot image setpriv ${user} env -i PATH=/opt/bin:/usr/bin HOME=/home/node "$@"`)
  const variables = await variablesOf(pod, address)
  return [
    ...`--net=/run/netns/${address} unshare --mount --pid --fork sh -ec`.split(" "),
    script.join("\n"),
    "container",
    ...IMAGE_VARIABLES,
    ...Array.from(variables, (pair) => pair.join("=")),
    ...(command ?? [...container.command, ...(container.args ?? [])].map((word) => expand(word, variables)))
  ]
}

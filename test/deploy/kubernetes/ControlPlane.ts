/** A real etcd, API server and controller manager, with RBAC and pod security admission. Their files are in the working directory. */
import { spawn } from "node:child_process"
import { randomUUID } from "node:crypto"
import { openSync, readFileSync, writeFileSync } from "node:fs"
import { resolve } from "node:path"
import { setDefaultCACertificates } from "node:tls"
import { retry, run } from "./Programs.ts"

// biome-ignore lint/suspicious/noExplicitAny: the API server has validated these objects
export type ApiObject = any

/** The address that all Kubernetes nodes share. */
export const HOST = "10.62.0.1"
export const API_PORT = 22_043
export const SERVICE_NETWORK = "10.62.1.0/24"
export const CORE = "/api/v1/namespaces/default"
const SERVER = `https://${HOST}:${API_PORT}`
const TOKEN = randomUUID()
const CONTROLLERS =
  "statefulset,job,endpointslice,disruption,garbagecollector,serviceaccount,pvc-protection,root-ca-cert-publisher"

/** Returns undefined if the object is gone, or has been replaced. */
export async function api(path: string, method = "GET", body?: object): Promise<ApiObject> {
  const type = method === "PATCH" ? "application/merge-patch+json" : "application/json"
  const headers = { authorization: `Bearer ${TOKEN}`, "content-type": type }
  const response = await fetch(SERVER + path, { method, headers, body: JSON.stringify(body) })
  const text = await response.text()
  if (response.ok) return JSON.parse(text)
  if (![404, 409].includes(response.status)) throw new Error(`${method} ${path}: ${text}`)
}

/** The process ends with the test's PID namespace. */
function start(program: string, flags: string): void {
  const log = openSync(`logs/${program}.log`, "a")
  spawn(program, flags.split(/\s+/), { stdio: ["ignore", log, log] })
}

/** Writes a self-signed certificate to `NAME.crt` and its key to `NAME.key`. */
export const makeCertificate = (name: string, alternativeNames: string): Promise<string> =>
  run(
    `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.crt`,
    "-addext",
    `subjectAltName=${alternativeNames}`
  )

export async function startControlPlane(): Promise<void> {
  await makeCertificate("api", `IP:${HOST}`)
  setDefaultCACertificates([readFileSync("api.crt")])
  writeFileSync("tokens.csv", `${TOKEN},admin,admin,system:masters\n`)
  const config = {
    "current-context": "test",
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    clusters: [{ name: "test", cluster: { server: SERVER, "certificate-authority": "api.crt" } }],
    users: [{ name: "test", user: { token: TOKEN } }]
  }
  writeFileSync("kubeconfig", JSON.stringify(config), { mode: 0o600 })
  process.env.KUBECONFIG = resolve("kubeconfig")
  const etcd = "http://127.0.0.1:22079"
  start(
    "etcd",
    `--listen-client-urls=${etcd} --advertise-client-urls=${etcd} --listen-peer-urls=http://127.0.0.1:22080`
  )
  start(
    "kube-apiserver",
    `--etcd-servers=${etcd} --advertise-address=${HOST} --secure-port=${API_PORT} --tls-cert-file=api.crt
    --tls-private-key-file=api.key --token-auth-file=tokens.csv --authorization-mode=RBAC
    --service-account-issuer=${SERVER} --service-account-key-file=api.crt --service-account-signing-key-file=api.key
    --service-cluster-ip-range=${SERVICE_NETWORK} --service-node-port-range=22100-22199`
  )
  await retry(() => run("kubectl get --raw /readyz"))
  start(
    "kube-controller-manager",
    `--kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --root-ca-file=api.crt --controllers=${CONTROLLERS}`
  )
  await retry(() => run("kubectl get serviceaccount/default configmap/kube-root-ca.crt"))
  await run("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
}

/** What the checks need besides Node: how to find each program, and how `.ci/run` installs it on Debian or Ubuntu. */
import { spawnSync } from "node:child_process"
import { homedir } from "node:os"
import { delimiter, join } from "node:path"

/** Holds the programs that no system package provides. */
export const PROGRAMS_HOME: string = join(
  process.env.XDG_CACHE_HOME || join(homedir(), ".cache"),
  "chronik-effect/programs"
)

/** Both fields are shell commands. */
export interface Program {
  /** Succeeds if the program is present. */
  readonly probe: string
  readonly install?: string
}

const onPath = (commands: string): string => commands.replaceAll(/(\S+) ?/g, "command -v $1 && ").concat("true")
const apt = (packages: string): string =>
  `apt-get update -qq; apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 ${packages}`
const debian = (commands: string, packages = commands): Program => ({ probe: onPath(commands), install: apt(packages) })

function conda(commands: string, spec: string): Program {
  const prefix = `"$PROGRAMS_HOME/${spec.split("=")[0]}"`
  const link = `for name in ${commands}; do ln -sf ${prefix}/bin/$name "$PROGRAMS_HOME/bin"; done`
  return { probe: onPath(commands), install: `micromamba create -q -y -p ${prefix} -c conda-forge ${spec} && ${link}` }
}

export const PROGRAMS = {
  root: { probe: '[ "$(id -u)" = 0 ] && unshare --mount true' },
  btrfs: { probe: "command -v mkfs.btrfs && command -v losetup", install: apt("btrfs-progs") },
  buildah: debian("buildah curl"),
  chromium: {
    probe: "[ -x /usr/bin/chromium ] || [ -x /usr/bin/chromium-browser ] || [ -x /usr/bin/google-chrome ]",
    install: apt("chromium")
  },
  compiler: debian("gcc g++ make"),
  etcd: conda("etcd", "etcd=3.4"),
  garage: conda("garage", "garage=2.2"),
  go: conda("go", "go-nocgo"),
  helm: { ...conda("helm", "kubernetes-helm=4.2"), probe: "helm version --short | grep ^v4" },
  iproute2: debian("ip", "iproute2"),
  java: debian("javac keytool mvn", "default-jdk-headless maven"),
  kcat: debian("kcat"),
  kubectl: conda("kubectl", "kubernetes-client=1.34"),
  kubernetes: conda("kube-apiserver kube-controller-manager", "kubernetes-server=1.34"),
  // Confluent's client would download its binary from GitHub. With this library, the examples need only registries.
  librdkafka: { ...conda("", "librdkafka=2.14.1"), probe: '[ -f "$PROGRAMS_HOME/librdkafka/lib/librdkafka.so" ]' },
  // Without these, librdkafka's own tests skip themselves.
  "librdkafka-headers": {
    probe: "cd /usr/include && ls rapidjson zstd.h zlib.h openssl",
    install: apt("rapidjson-dev libzstd-dev zlib1g-dev libssl-dev")
  },
  minio: conda("minio", "minio-server=2025.01"),
  mmdebstrap: debian("mmdebstrap", "mmdebstrap debian-archive-keyring"),
  openssl: debian("openssl"),
  // An OpenTelemetry Collector with only the components that its test needs, unoptimized for a short build.
  otelcol: {
    probe: onPath("otelcol"),
    install:
      'CGO_ENABLED=0 go build -C test/monitoring/collector -gcflags "all=-N -l -dwarf=false" -ldflags "-s -w" ' +
      '-o "$PROGRAMS_HOME/bin/otelcol" .'
  },
  // Without this setting, the installation would create a database cluster and start its server.
  postgresql: {
    probe: "ls /usr/lib/postgresql/*/bin/initdb",
    install:
      'setting=/etc/postgresql-common/createcluster.d/chronik-effect.conf; mkdir -p "$(dirname $setting)" && ' +
      `echo "create_main_cluster = false" >$setting && { ${apt("postgresql")}; rm $setting; }`
  },
  // The packages of Debian and conda-forge have no OTLP receiver. `go install` rejects this module's replace directive.
  prometheus: {
    probe: "prometheus --help 2>&1 | grep enable-otlp-receiver",
    install:
      'module=github.com/prometheus/prometheus@v0.317.0; go mod download "$module" && CGO_ENABLED=0 GOWORK=off ' +
      'go build -C "$(go env GOMODCACHE)/$module" -tags remove_all_sd -gcflags "all=-N -l -dwarf=false" ' +
      '-ldflags "-s -w" -o "$PROGRAMS_HOME/bin/prometheus" ./cmd/prometheus'
  },
  // Installing the package would also start a Prometheus server.
  promtool: {
    probe: onPath("promtool"),
    install:
      'apt-get update -qq; cd "$PROGRAMS_HOME" && apt-get download -qq prometheus && ' +
      "dpkg -x prometheus_*.deb prometheus && mv prometheus/usr/bin/promtool bin && rm -r prometheus*"
  },
  protoc: {
    probe: "command -v protoc && ls /usr/share/grpc-proto /usr/include/google/protobuf/any.proto",
    install: apt("protobuf-compiler libprotobuf-dev grpc-proto")
  },
  pytest: {
    probe: `python3 -c 'from importlib.util import find_spec as has; assert has("pytest") and has("confluent_kafka")'`,
    install: "python3 -m pip install -q pytest confluent-kafka"
  },
  python: { probe: "python3 -c 'import ensurepip, pip'", install: apt("python3-venv python3-pip") },
  qemu: debian("qemu-aarch64-static", "qemu-user-static libstdc++6-arm64-cross libatomic1-arm64-cross"),
  seaweedfs: conda("weed", "seaweedfs=4.18"),
  systemd: debian("systemd-analyze", "systemd"),
  wine: debian("wine", "wine wine64")
} as const satisfies Readonly<Record<string, Program>>

export type ProgramName = keyof typeof PROGRAMS

/** The programs that a Vitest test may name in its `tags`. */
export const TEST_PROGRAMS: ReadonlyArray<ProgramName> = [
  ...(["root", "btrfs", "chromium", "garage", "helm", "java", "kcat", "minio"] as const),
  ...(["openssl", "otelcol", "prometheus", "promtool", "pytest", "seaweedfs"] as const)
]

/** Only a developer's own run may skip a test whose program is missing. `.ci/run` always sets `CI`. */
export const maySkip = (): boolean => !process.env.CI

/** Lets this process and its children find the programs that `.ci/run` has installed. */
export function addProgramsToPath(): void {
  process.env.PROGRAMS_HOME = PROGRAMS_HOME
  process.env.PATH = [join(PROGRAMS_HOME, "bin"), process.env.PATH].join(delimiter)
}

export const isPresent = ({ probe }: Program): boolean =>
  spawnSync("sh", ["-c", probe], { stdio: "ignore" }).status === 0

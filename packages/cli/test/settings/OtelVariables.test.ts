import { expect, it } from "vitest"
import { resolveSettings } from "../../src/settings/Sources.ts"

const settled = (env: Record<string, string>, url?: string) =>
  resolveSettings({ flags: new Map(url === undefined ? [] : [["otlp-url", [url]]]), env, readFile: () => "" })

const ENDPOINT = { OTEL_EXPORTER_OTLP_ENDPOINT: "http://collector:4318/base/" }

it("reads the standard variables, a signal's own before the common ones", () => {
  const { values, warnings } = settled({
    ...ENDPOINT,
    OTEL_EXPORTER_OTLP_METRICS_ENDPOINT: "http://prometheus:9090/otlp",
    OTEL_EXPORTER_OTLP_HEADERS: "Authorization=Bearer%20a=b, x-team=shop",
    OTEL_EXPORTER_OTLP_METRICS_HEADERS: "x-key=1",
    OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "http/protobuf",
    OTEL_EXPORTER_OTLP_COMPRESSION: "gzip",
    OTEL_EXPORTER_OTLP_TIMEOUT: "2000",
    OTEL_METRIC_EXPORT_INTERVAL: "60000",
    OTEL_SERVICE_NAME: "orders-log",
    OTEL_RESOURCE_ATTRIBUTES: "service.name=other,zone=eu%2C1"
  })
  const common = { gzip: true, timeoutMs: 2_000 }
  expect(values.otlp).toEqual({
    traces: {
      ...common,
      url: "http://collector:4318/base/v1/traces",
      headers: { authorization: "Bearer a=b", "x-team": "shop" },
      protocol: "http/protobuf",
      periodMs: 5_000
    },
    metrics: {
      ...common,
      url: "http://prometheus:9090/otlp",
      headers: { "x-key": "1" },
      protocol: "http/protobuf",
      periodMs: 60_000
    },
    resource: { "service.name": "orders-log", zone: "eu,1" }
  })
  expect(warnings).toEqual([])
})

it("exports nothing without an endpoint or when the variables turn it off", () => {
  expect(settled({ OTEL_SERVICE_NAME: "app" })).toMatchObject({ warnings: [] })
  expect(settled({ OTEL_SERVICE_NAME: "app" }).values.otlp).toBeUndefined()
  expect(settled({ ...ENDPOINT, OTEL_SDK_DISABLED: "true" }).values.otlp).toBeUndefined()
  const { otlp } = settled({ ...ENDPOINT, OTEL_TRACES_EXPORTER: "none" }).values
  expect([otlp?.traces, otlp?.metrics?.url]).toEqual([undefined, "http://collector:4318/base/v1/metrics"])
})

it("prefers --otlp-url, and moves its credentials into a header", () => {
  const { values } = settled(ENDPOINT, "http://shop:hunter%402@127.0.0.1:4318")
  expect(values.otlpUrl).toBe("http://(hidden)@127.0.0.1:4318")
  expect(values.otlp?.traces).toMatchObject({
    url: "http://127.0.0.1:4318/v1/traces",
    headers: { authorization: `Basic ${btoa("shop:hunter@2")}` }
  })
  expect(() => settled({}, "ftp://shop:hunter2@host")).toThrow('"ftp://(hidden)@host"')
})

it.each([
  ["OTEL_EXPORTER_OTLP_PROTOCOL", "grpc", /ENDPOINT is ignored: OTLP over gRPC/],
  ["OTEL_EXPORTER_OTLP_HEADERS", "authorization=hunter2%0Ax: y", /HEADERS is ignored/],
  ["OTEL_EXPORTER_OTLP_ENDPOINT", "shop:hunter2@collector", /ENDPOINT is ignored/],
  ["OTEL_TRACES_SAMPLER", "always_on", /no effect on this node: OTEL_TRACES_SAMPLER/]
])("warns once of %s=%s without repeating the value", (name, value, expected) => {
  const { warnings } = settled({ ...ENDPOINT, [name]: value })
  expect(warnings).toEqual([expect.stringMatching(expected)])
  expect(warnings[0]).not.toContain("hunter2")
})

it("rejects TLS files that it would not use", () => {
  expect(() => settled({ OTEL_EXPORTER_OTLP_CERTIFICATE: "ca.pem" }, "https://collector")).toThrow(
    /^The variable OTEL_EXPORTER_OTLP_CERTIFICATE is not supported.*NODE_EXTRA_CA_CERTS/
  )
})

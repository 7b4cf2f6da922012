/** Where and how a node exports metrics and traces over OTLP/HTTP. */

/** The destination of one signal (traces or metrics). */
export interface OtlpTarget {
  /** The full URL, including the path. It has no credentials, because it appears in the log. */
  readonly url: string
  /** May hold credentials. Never logged or printed. */
  readonly headers: Readonly<Record<string, string>>
  readonly protocol: "http/json" | "http/protobuf"
  readonly gzip: boolean
  /** The timeout of one HTTP request. */
  readonly timeoutMs: number
  /** The pause between two exports. */
  readonly periodMs: number
}

export interface OtlpSettings {
  /** Undefined if this signal is not exported. */
  readonly traces?: OtlpTarget | undefined
  readonly metrics?: OtlpTarget | undefined
  /** Resource attributes. They override the node's own, such as `service.name`. */
  readonly resource: Readonly<Record<string, string>>
}

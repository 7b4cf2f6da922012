/** Formats sizes and ages for tables. The results have no spaces, so that a script can split a row into fields. */

const SIZES = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"]

export function sizeText(bytes: number): string {
  const power = Math.max(
    0,
    SIZES.findLastIndex((_, i) => bytes >= 1024 ** i)
  )
  return `${Number((bytes / 1024 ** power).toFixed(1))}${SIZES[power]}`
}

export function ageText(ms: number): string {
  const whole = (unitMs: number): number => Math.floor(ms / unitMs)
  if (ms >= 86_400_000) return `${whole(86_400_000)}d${whole(3_600_000) % 24}h`
  if (ms >= 3_600_000) return `${whole(3_600_000)}h${whole(60_000) % 60}m`
  if (ms >= 60_000) return `${whole(60_000)}m${whole(1_000) % 60}s`
  return ms >= 1_000 || ms === 0 ? `${whole(1_000)}s` : `${whole(1)}ms`
}

/** The size in a sentence about a backup. A small one must not look empty. */
export const backupSizeText = (bytes: number): string =>
  bytes < 1e5 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`

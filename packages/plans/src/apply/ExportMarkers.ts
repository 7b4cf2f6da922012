/** The first and the last line of an export. Users keep these files, so the wording of the lines must not change. */

export const EXPORT_START = '# Exported by "chronik-effect apply --export".'
export const EXPORT_END = "# End of the export."

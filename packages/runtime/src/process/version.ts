// The version that servers report. It is not read from package.json, because that would require `import.meta`, which is
// unavailable in tools that compile to CommonJS.
import { THIS_RELEASE } from '@coppice/protocol'

/** The version of all Coppice packages. */
export const VERSION: string = THIS_RELEASE

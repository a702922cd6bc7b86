// The version that servers report. It is not read from package.json, because that takes
// `import.meta`, which tools that compile to CommonJS do not have.

/** The version of all Coppice packages. */
export const VERSION = '0.3.0'

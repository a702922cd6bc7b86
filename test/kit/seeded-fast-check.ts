// fast-check with one seed for all: what passes today passes tomorrow. COPPICE_TEST_SEED tries others.
import * as fc from 'fast-check'

fc.configureGlobal({ seed: Number(process.env['COPPICE_TEST_SEED'] ?? 1) })

export default fc

/** Whether a property that is meant to be false is found to be so. */
export async function hasCounterexample<Values>(property: fc.Property<Values>, numRuns: number): Promise<boolean> {
  try {
    await fc.assert(property, { numRuns })
    return false
  } catch (error) {
    if ((error as Error).message.startsWith('Property failed after')) return true
    throw error
  }
}

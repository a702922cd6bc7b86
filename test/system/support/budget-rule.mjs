// A module for --mergeables. Each release's servers load a copy that lies beside their own packages.
import { counter, ruleFor } from '@coppice/mergeable'

export default [ruleFor(counter(), 'budget', ({ value }) => (value > 100 ? 'over budget' : undefined))]

// Gives the errors of our schemas English messages. They are written with zod/mini, which keeps the client small and
// loads no language by itself. The setting is global, so a language that the application has chosen stays.
import { config } from 'zod/mini'
import english from 'zod/v4/locales/en.js'

if (config().localeError === undefined) config(english())

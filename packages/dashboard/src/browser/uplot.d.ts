// The server serves the chart library under this name, beside the page's own modules.
export { default } from 'uplot'

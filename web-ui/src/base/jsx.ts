// What JSX compiles to. Children as arguments make less code than the `children:` property of the automatic runtime.
export { h as jsxElement, Fragment as JsxFragment } from "preact";

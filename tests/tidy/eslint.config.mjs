// The recommended rules for TypeScript and JavaScript. lint.py runs eslint from the top of the repository.
import js from "@eslint/js";
import globals from "globals";
import typescript from "typescript-eslint";

export default [
  js.configs.recommended,
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["**/*.ts", "**/*.tsx"] })),
  // The page's tests run in node, and hand functions to the browser.
  { files: ["**/*.mjs", "**/*.js", "**/*.cjs"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
  { linterOptions: { reportUnusedDisableDirectives: "error" } },
];

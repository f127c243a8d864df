// Lints all JavaScript of the repository: `npm run lint`. Paths start at the repository's root.

import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["**/test-results/", "**/vendor/"] },
  js.configs.recommended,
  { rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" } },
  {
    // These are inlined as classic scripts. format.js declares `isrlab`, and the others extend it.
    files: ["reports/assets/*.js", "playground/web/*.js"],
    languageOptions: {
      sourceType: "script",
      globals: { ...globals.browser, isrlab: "readonly", preact: "readonly" },
    },
    rules: {
      "no-redeclare": ["error", { builtinGlobals: false }],
    },
  },
  {
    // Tests run in Node.js, and pass functions to the browser.
    files: ["cli/tests/browser/*.js"],
    languageOptions: { globals: { ...globals.node, ...globals.browser } },
    // Playwright requires `{}` as the first parameter of a fixture without dependencies.
    rules: { "no-empty-pattern": ["error", { allowObjectPatternsAsParameters: true }] },
  },
];

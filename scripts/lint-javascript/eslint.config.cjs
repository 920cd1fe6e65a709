// The page's files are joined into one script, so each uses the top-level names of the others.
// TypeScript sees all files at once, and finds the names that are not defined.
module.exports = [
  require("@eslint/js").configs.recommended,
  {
    languageOptions: {sourceType: "script"},
    rules: {
      "no-undef": "off",
      "no-unused-vars": ["error", {vars: "local"}],
      "no-var": "error",
      "prefer-const": "error",
      eqeqeq: ["error", "smart"],
    },
  },
];

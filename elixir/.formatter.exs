locals = [defrust: 1, defrust: 2, defstream: 1, defstream: 2]

[
  inputs: ["*.exs", "{lib,test}/**/*.{ex,exs}"],
  line_length: 120,
  locals_without_parens: locals,
  export: [locals_without_parens: locals]
]

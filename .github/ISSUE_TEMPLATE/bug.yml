name: Bug report
description: Trunkline behaves differently from its documentation.
labels: [bug]
body:
  - type: textarea
    attributes:
      label: What happened, and what did you expect?
    validations: {required: true}
  - type: textarea
    attributes:
      label: Steps to reproduce
      description: The commands and code. Does it also happen with `trunkline dev`?
    validations: {required: true}
  - type: input
    attributes:
      label: Version
      description: The output of `trunkline version`, and your SDK and transport.
    validations: {required: true}
  - type: textarea
    attributes:
      label: Logs
      description: The node's log, the close code and the output of `trunkline status`. Remove secrets, tokens and invites.
      render: text

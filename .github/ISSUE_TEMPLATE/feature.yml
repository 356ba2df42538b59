name: Feature request
description: Trunkline lacks something that you need.
labels: [enhancement]
body:
  - type: textarea
    attributes:
      label: What are you building, and what is in your way?
    validations: {required: true}
  - type: textarea
    attributes:
      label: Proposal
      description: The command, flag or call that you would like, and your current workaround.

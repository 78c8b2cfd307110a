name: python
description: A cluster on existing machines, from Python
runtime:
  name: python
  options:
    virtualenv: venv
packages:
  mke: ./plugin

# `cargo xtask manual` adds the navigation, from docs/README.md. The site asks no other host.
site_name: Rehome
docs_dir: pages
use_directory_urls: false
extra_css: [style.css]
theme:
  name: material
  font: false
  features: [navigation.tabs, navigation.sections, navigation.footer, search.highlight]
validation:
  anchors: warn
  omitted_files: ignore
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The anchors of GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }

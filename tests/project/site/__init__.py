"""Tests of the build of the site. They run neither Zensical nor npm."""

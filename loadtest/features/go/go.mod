module features

go 1.19

require holdfast v0.0.0

replace holdfast => ../../../src/clients/go
